/** HTTPChaos: requests to and from some pods, or their responses, are aborted, delayed or changed. */

import { base64Problem } from '../../../lib/base64.ts';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import {
  forbidden,
  invalid,
  notSupported,
  required,
  tooLong,
} from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import { validateDuration } from './duration.ts';
import type { IgnoredField, SpecRules } from './rules.ts';
import type { HttpChaosSpec } from './schemas/pod-faults.ts';

type Pairs = readonly (readonly [name: string, value: string])[];

const PATH_BYTES_MAX = 2048;
const BODY_BYTES_MAX = 256 * 1024;
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t -~]*$/;
/** The proxy sets these headers to match the body, so a spec must not set them. */
const FRAMING_HEADERS = ['content-length', 'transfer-encoding'];

export const httpChaosRules: SpecRules<HttpChaosSpec> = {
  validate: (spec, field) =>
    [...validateSelectors(spec), ...validateActions(spec)].map((error) => ({
      ...error,
      field: `${field}.${error.field}`,
    })),
  ignored: (spec) => [...ignoredByAbort(spec), ...ignoredByTarget(spec)],
};

function validateSelectors(spec: HttpChaosSpec): FieldError[] {
  const { port, path } = spec;
  const noTls = 'is not supported: aim at the plain HTTP port behind the Ingress that ends TLS';
  return [
    ...check(port !== undefined, required('port', "the pod's port, such as 8080")),
    ...check(!(port < 1 || port > 65535), invalid('port', port, 'must be between 1 and 65535')),
    ...check(spec.tls === undefined, forbidden('tls', noTls)),
    ...check(
      path === undefined || /^[/*?][!-~]*$/.test(path),
      invalid('path', path, 'must be a path in URL encoding or a pattern of one, such as /api/*'),
    ),
    ...check((path ?? '').length <= PATH_BYTES_MAX, tooLong('path', PATH_BYTES_MAX)),
    ...validateMethod(spec.method, 'method'),
    ...validateCode(spec.code, 'code'),
    ...validateHeaders(Object.entries(spec.request_headers ?? {}), 'request_headers'),
    ...validateHeaders(Object.entries(spec.response_headers ?? {}), 'response_headers'),
  ];
}

/** The actions besides `abort` that are set. */
function actionsOf({ delay, replace = {}, patch = {} }: HttpChaosSpec): string[] {
  const isSet = (value: unknown) =>
    typeof value === 'object' ? Object.values(value ?? {}).some(isSet) : value !== undefined;
  return Object.entries({ delay, replace, patch })
    .filter(([, value]) => isSet(value))
    .map(([name]) => name);
}

function validateActions(spec: HttpChaosSpec): FieldError[] {
  const { abort, delay, replace = {}, patch = {} } = spec;
  const doesMore = actionsOf(spec).length > 0;
  const { path, body = '' } = replace;
  return [
    ...check(!!abort || doesMore, required('abort', 'set one of abort, delay, replace and patch')),
    ...validateDuration(delay, 'delay'),
    ...check(
      !path || /^\/[!"$->@-~]*$/.test(path),
      invalid('replace.path', path, 'must be a path in URL encoding, without a query, such as /v2'),
    ),
    ...validateMethod(replace.method, 'replace.method'),
    ...validateCode(replace.code, 'replace.code'),
    ...(body.length > BODY_BYTES_MAX
      ? [tooLong('replace.body', BODY_BYTES_MAX)]
      : check(
          base64Problem(body) === undefined,
          invalid('replace.body', body, 'must be Base64: echo -n TEXT | base64'),
        )),
    ...validateNewHeaders(Object.entries(replace.headers ?? {}), 'replace.headers'),
    ...validateBodyPatch(patch.body),
    ...validatePairs(patch.queries ?? [], 'patch.queries'),
    ...validatePairs(patch.headers ?? [], 'patch.headers'),
    ...validateNewHeaders(patch.headers ?? [], 'patch.headers'),
  ];
}

function ignoredByAbort(spec: HttpChaosSpec): IgnoredField[] {
  const why = 'abort leaves nothing to delay or change';
  return spec.abort ? actionsOf(spec).map((path) => ({ path, why })) : [];
}

function ignoredByTarget(spec: HttpChaosSpec): IgnoredField[] {
  const { target, code, response_headers, replace = {}, patch = {} } = spec;
  const foreign =
    target === 'Request'
      ? { code, response_headers, 'replace.code': replace.code }
      : {
          'replace.path': replace.path,
          'replace.method': replace.method,
          'replace.queries': replace.queries,
          'patch.queries': patch.queries,
        };
  const why = `it applies only with target: ${target === 'Request' ? 'Response' : 'Request'}`;
  return Object.entries(foreign)
    .filter(([, value]) => value !== undefined)
    .map(([path]) => ({ path, why }));
}

function validateMethod(method: string | undefined, field: string): FieldError[] {
  const isValid = method === undefined || (/^[A-Z-]{1,32}$/.test(method) && method !== 'CONNECT');
  const detail = 'must be an HTTP method in capitals, such as GET, other than CONNECT';
  return check(isValid, invalid(field, method, detail));
}

function validateCode(code: number | undefined, field: string): FieldError[] {
  const isValid = code === undefined || (code >= 200 && code <= 999);
  return check(isValid, invalid(field, code, 'must be a status code from 200 to 999'));
}

function validateHeaders(headers: Pairs, field: string): FieldError[] {
  return headers.flatMap(([name = '', value = '']) => [
    ...check(HEADER_NAME.test(name), invalid(field, name, 'must be a header name, such as X-User')),
    ...check(
      HEADER_VALUE.test(value),
      invalid(`${field}[${name}]`, value, 'must be one line of printable ASCII'),
    ),
  ]);
}

function validateNewHeaders(headers: Pairs, field: string): FieldError[] {
  const framing = headers.filter(([name = '']) => FRAMING_HEADERS.includes(name.toLowerCase()));
  return [
    ...validateHeaders(headers, field),
    ...framing.map(([name]) => forbidden(`${field}[${name}]`, 'is set to fit the body: remove it')),
  ];
}

function validatePairs(pairs: readonly (readonly string[])[], field: string): FieldError[] {
  return pairs.flatMap((pair, index) =>
    check(pair.length === 2, invalid(`${field}[${index}]`, pair, 'must be a pair: [name, value]')),
  );
}

function validateBodyPatch(body: NonNullable<HttpChaosSpec['patch']>['body']): FieldError[] {
  if (body === undefined) return [];
  if (body.type !== 'JSON') return [notSupported('patch.body.type', body.type, ['JSON'])];
  if (body.value.length > BODY_BYTES_MAX) return [tooLong('patch.body.value', BODY_BYTES_MAX)];
  if (jsonOrUndefined(body.value) !== undefined) return [];
  return [invalid('patch.body.value', body.value, 'must be a JSON merge patch: {"price": 0}')];
}

const check = (isValid: boolean, error: FieldError): FieldError[] => (isValid ? [] : [error]);
