/**
 * The probes that nodes run for StatusChecks and GameDays: the destinations that they may connect
 * to, how an Injection describes a probe, and the results. `...AtMs` counts milliseconds from the
 * start of the probe's owner, which is the StatusCheck or GameDay.
 */

import { isIP } from 'node:net';
import { parsePort } from '../../../lib/ip.ts';
import { invalid } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { Tally } from './game-day.ts';
import { type Access, asAdministrator } from './rules.ts';
import type { HttpProbe } from './schemas/game-day.ts';

export type Check =
  | ({ readonly type: 'http' } & Omit<HttpProbe, 'from'> & { readonly statusCode: string })
  | { readonly type: 'tcp'; readonly address: string }
  | { readonly type: 'exec'; readonly command: readonly string[] };

export type Sampling = {
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** A successful sample that takes longer is slow. */
  readonly slowMs?: number;
};

/**
 * The `spec.fault` of an Injection whose `faultKind` is Probe. The node connects to each of
 * `addresses['.']` in turn. It uses the host in the check only if the Injection has no `addresses`.
 */
export type ProbeOrder = Sampling & {
  readonly name: string;
  readonly check: Check;
  /** The owner's start, in milliseconds since the epoch. */
  readonly originMs: number;
  readonly orderedAtMs: number;
};

/** The samples that began in one second. The latencies cover only the successful samples. */
export type ProbeSecond = Tally & {
  readonly atMs: number;
  readonly latencySumMs?: number;
  readonly latencyMaxMs?: number;
  /** The message of the first sample that failed or was slow. */
  readonly message?: string;
};

/**
 * The `status.results` of a Probe Injection: the latest seconds that have samples. A second is
 * included only once all of its samples have ended.
 */
export type ProbeResults = { readonly untilMs: number; readonly seconds: readonly ProbeSecond[] };

export type HostAndPort = { readonly host: string; readonly port: number };

/** `hostname` names one pod of a headless Service. */
export type ServiceName = {
  readonly namespace: string;
  readonly name: string;
  readonly hostname?: string;
};

/** The prefix of a sample's message if the response had an unexpected status code. */
export const WRONG_STATUS = 'status code';

const LABEL = '[a-z0-9](?:[-a-z0-9]*[a-z0-9])?';
const SHORT_NAME = new RegExp(`^(${LABEL})(?:\\.(${LABEL}))?$`);
const FULL_NAME = new RegExp(
  `^(?:(${LABEL})\\.)?(${LABEL})\\.(${LABEL})\\.svc(?:\\.cluster\\.local\\.?)?$`,
);
const HEADER_NAME = /^[-!#$%&'*+.^_`|~0-9A-Za-z]+$/;
const HEADER_VALUE = /^[\t -~]*$/;
/** The probe sets these headers itself, so a spec must not set them. */
const FRAMING_HEADERS = ['connection', 'content-length', 'transfer-encoding', 'upgrade'];
const REQUEST_CHARACTERS_MAX = 16_384;

/** Where a check connects; undefined for a command, and for a malformed URL or address. */
export function destinationOf(check: Check): HostAndPort | undefined {
  if (check.type === 'exec') return undefined;
  if (check.type === 'tcp') {
    const [, bracketed, plain, digits = ''] =
      /^(?:\[([0-9a-f:.]+)\]|([-a-z0-9.]+)):(\d+)$/.exec(check.address.toLowerCase()) ?? [];
    const [host, port] = [bracketed ?? plain, parsePort(digits)];
    return host && port ? { host, port } : undefined;
  }
  const url = URL.parse(check.url);
  if (url === null || !/^https?:$/.test(url.protocol) || url.port === '0') return undefined;
  const port = Number(url.port) || (url.protocol === 'https:' ? 443 : 80);
  return { host: url.hostname.replace(/^\[|\]$/g, ''), port };
}

/**
 * Returns the Service that `host` names for an object in `namespace`, if any. The form
 * `name.other-namespace` without `.svc` is not accepted, because it cannot be distinguished from a
 * name on the Internet.
 */
export function serviceNamedBy(host: string, namespace: string): ServiceName | undefined {
  if (isIP(host) !== 0) return undefined;
  const [, hostname, name, other] = FULL_NAME.exec(host) ?? [];
  if (name && other) return { namespace: other, name, ...(hostname && { hostname }) };
  const [, short, own = namespace] = SHORT_NAME.exec(host) ?? [];
  return short && own === namespace ? { namespace, name: short } : undefined;
}

/** Parses `200` or `200-299` into the first and last code; undefined if it is malformed. */
export function parseStatusCodes(text: string): readonly [number, number] | undefined {
  const [, first, last = first] = /^([1-9]\d{0,2})(?:-([1-9]\d{0,2}))?$/.exec(text) ?? [];
  return Number(first) <= Number(last) ? [Number(first), Number(last)] : undefined;
}

export function validateStatusCodes(text: string, field: string): FieldError[] {
  if (parseStatusCodes(text) !== undefined) return [];
  return [invalid(field, text, 'must be a status code or a range, such as 200 or 200-299')];
}

/** Validates the URL, headers and body of an HTTP check. `field` is the path of their parent. */
export function validateRequest(request: HttpProbe, field: string): FieldError[] {
  const { url, headers = {}, body = '' } = request;
  const errors: FieldError[] = [];
  const parsed = URL.parse(url);
  if (destinationOf({ type: 'http', url, statusCode: '' }) === undefined) {
    errors.push(invalid(`${field}.url`, url, 'must be a URL such as http://shop:8080/health'));
  } else if (parsed?.username || parsed?.password) {
    const detail = 'must have no user and password: set the header Authorization instead';
    errors.push(invalid(`${field}.url`, parsed.host, detail));
  }
  for (const [name, values] of Object.entries(headers)) {
    const refuse = (detail: string) => errors.push(invalid(`${field}.headers`, name, detail));
    if (!HEADER_NAME.test(name)) refuse('is not the name of a header');
    else if (FRAMING_HEADERS.includes(name.toLowerCase())) refuse('is set by the probe: remove it');
    else if (!values.every((value) => HEADER_VALUE.test(value)))
      refuse('must have values of printable ASCII characters');
  }
  const length = url.length + JSON.stringify(headers).length + body.length;
  if (length > REQUEST_CHARACTERS_MAX) {
    const detail = `URL, headers and body must have at most ${REQUEST_CHARACTERS_MAX} characters together`;
    errors.push(invalid(field, length, detail));
  }
  return errors;
}

/**
 * Returns the rights that the author of a valid check needs: the rights with which the author could
 * do the same through the API. `field` is the path of the check's URL, address or command.
 */
export function rightsFor(
  check: Check,
  where: { readonly field: string; readonly namespace: string; readonly isInPods: boolean },
): Access[] {
  const { field, namespace, isInPods } = where;
  const why = 'the probe runs in pods';
  const exec = { field, verb: 'create', group: '', resource: 'pods/exec', namespace, why };
  const host = destinationOf(check)?.host;
  if (host === undefined) return [exec];
  const service = serviceNamedBy(host, namespace);
  if (service === undefined) {
    return [asAdministrator(field, `${host} is not a Service's name (NAME or NAME.NAMESPACE.svc)`)];
  }
  if (isInPods) return [exec];
  return [
    {
      field,
      verb: check.type === 'http' && check.method === 'POST' ? 'create' : 'get',
      group: '',
      resource: 'services/proxy',
      namespace: service.namespace,
      name: service.name,
      why: 'nodes connect to that Service for the probe',
    },
  ];
}

/** Adds up two sets of samples from the same second. */
export function addSeconds(first: ProbeSecond, second: ProbeSecond): ProbeSecond {
  const message = first.message ?? second.message;
  const isTimed = first.latencySumMs !== undefined || second.latencySumMs !== undefined;
  return {
    atMs: first.atMs,
    ...addTallies(first, second),
    ...(isTimed && {
      latencySumMs: toTenths((first.latencySumMs ?? 0) + (second.latencySumMs ?? 0)),
      latencyMaxMs: Math.max(first.latencyMaxMs ?? 0, second.latencyMaxMs ?? 0),
    }),
    ...(message !== undefined && { message }),
  };
}

export function addTallies(first: Tally, second: Tally): Tally {
  const timeouts = (first.timeouts ?? 0) + (second.timeouts ?? 0);
  return {
    samples: first.samples + second.samples,
    errors: first.errors + second.errors,
    slow: first.slow + second.slow,
    ...(timeouts > 0 && { timeouts }),
  };
}

/** The start of the second that contains `atMs`. */
export function secondOf(atMs: number): number {
  return Math.floor(atMs / 1000) * 1000;
}

export function toTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}
