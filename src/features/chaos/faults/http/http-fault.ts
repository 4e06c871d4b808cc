/** Which messages an HTTP fault selects, and what it changes in their heads. Pure. */

import { STATUS_CODES } from 'node:http';
import { fitsWildcard } from '../proxy/wildcard.ts';
import {
  type Head,
  listOf,
  type RequestHead,
  type ResponseHead,
  valuesOf,
  withFields,
} from './head.ts';

type Pairs = readonly (readonly [name: string, value: string])[];
type Values = Readonly<Record<string, string>>;

/**
 * The fields of an HTTPChaos. Names and values are put into messages unescaped, so they must
 * already be valid.
 */
export type HttpFault = {
  readonly target: 'Request' | 'Response';
  readonly port: number;
  readonly path?: string;
  readonly method?: string;
  readonly code?: number;
  readonly request_headers?: Values;
  readonly response_headers?: Values;
  readonly abort?: boolean;
  readonly delayMs?: number;
  readonly replace?: {
    readonly path?: string;
    readonly method?: string;
    readonly code?: number;
    /** In Base64. */
    readonly body?: string;
    readonly queries?: Values;
    readonly headers?: Values;
  };
  readonly patch?: {
    /** `value` is a JSON merge patch. */
    readonly body?: { readonly value: string };
    readonly queries?: Pairs;
    readonly headers?: Pairs;
  };
};

export type HttpCounter = 'requestsAborted' | 'requestsDelayed' | 'requestsChanged';

/** Splits a request target into scheme and host (sent only to forward proxies), path and query. */
const TARGET = /^([a-z]+:\/\/[^/?]*)?([^?]*)(?:\?(.*))?$/is;

/**
 * True if the fault acts on `response` or, if none is given, on `request`. WebSocket upgrades are
 * never selected.
 */
export function selects(fault: HttpFault, request: RequestHead, response?: ResponseHead): boolean {
  if (fault.target !== (response ? 'Response' : 'Request')) return false;
  const [, , path] = TARGET.exec(request.target) ?? [];
  return (
    !listOf(request, 'upgrade').includes('websocket') &&
    fitsWildcard(fault.path ?? '*', path || '/') &&
    (fault.method ?? request.method) === request.method &&
    hasFields(request, fault.request_headers) &&
    (response === undefined ||
      ((fault.code ?? response.code) === response.code &&
        hasFields(response, fault.response_headers)))
  );
}

/** Applies the fault to a request head. Returns `head` itself if nothing changes. */
export function changeRequest(fault: HttpFault, head: RequestHead): RequestHead {
  const method = fault.replace?.method ?? head.method;
  const target = changeTarget(fault, head.target);
  const isSame = method === head.method && target === head.target;
  return changeFields(fault, isSame ? head : { ...head, method, target, original: undefined });
}

/** Like `changeRequest`, for a response. */
export function changeResponse(fault: HttpFault, head: ResponseHead): ResponseHead {
  const code = fault.replace?.code ?? head.code;
  const reason = STATUS_CODES[code] ?? '';
  const isSame = code === head.code;
  return changeFields(fault, isSame ? head : { ...head, code, reason, original: undefined });
}

function hasFields(head: Head, wanted: Values = {}): boolean {
  return Object.entries(wanted).every(([name, value]) => valuesOf(head, name).includes(value));
}

function changeFields<H extends Head>({ replace, patch }: HttpFault, head: H): H {
  const [replaced, added] = [replace?.headers ?? {}, patch?.headers ?? []];
  if (Object.keys(replaced).length === 0 && added.length === 0) return head;
  const changed = withFields(head, replaced);
  return { ...changed, fields: [...changed.fields, ...added] };
}

/** The parameters that the fault does not name keep their order and their encoding. */
function changeTarget({ replace = {}, patch = {} }: HttpFault, target: string): string {
  const [, origin = '', ownPath = '', query] = TARGET.exec(target) ?? [];
  const path = replace.path === undefined ? ownPath : replace.path || '/';
  const replaced = replace.queries ?? {};
  const isKept = (parameter: string) =>
    [...new URLSearchParams(parameter).keys()].every((name) => !Object.hasOwn(replaced, name));
  const added = [...Object.entries(replaced), ...(patch.queries ?? [])].map(
    ([name, value]) => `${new URLSearchParams([[name, value]])}`,
  );
  const parameters = [...(query?.split('&') ?? []).filter(isKept), ...added];
  return `${origin}${path}${parameters.length > 0 ? '?' : ''}${parameters.join('&')}`;
}
