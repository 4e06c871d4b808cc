/** Validation of a webhook's `clientConfig`: a URL or a Service. */

import type { ServiceReference, WebhookClientConfig } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { invalid, required } from './field-errors.ts';
import { dnsSubdomainProblems, portNumberProblems } from './names-validation.ts';
import { validateGrammar } from './values-validation.ts';

/** Scheme, user, host, query and fragment, each of which may be absent (RFC 3986, appendix B). */
const URL_PARTS =
  /^(?:([^:/?#]+):)?(?:\/\/(?:([^/?#@]*)@)?([^/?#]*))?[^?#]*(?:\?([^#]*))?(?:#(.*))?$/s;
const FORM = '; desired format: https://host[/path]';

/** Validates `clientConfig`: exactly one of `url` and `service`. */
export function validateWebhookClient(
  config: WebhookClientConfig | undefined,
  at: string,
): FieldError[] {
  const { url, service } = config ?? {};
  if ((url === undefined) === (service === undefined)) {
    return [required(at, 'exactly one of url or service is required')];
  }
  if (url !== undefined) return urlErrors(url, `${at}.url`);
  return service === undefined ? [] : serviceErrors(service, `${at}.service`);
}

function urlErrors(text: string, at: string): FieldError[] {
  const [, scheme = '', user, host = '', query = '', fragment = ''] = URL_PARTS.exec(text) ?? [];
  const isReadable = /^https$/i.test(scheme) && host !== '' ? URL.canParse(text) : true;
  if (!isReadable) return [required(at, `url must be a valid URL: ${text}${FORM}`)];
  const errors: FieldError[] = [];
  if (scheme.toLowerCase() !== 'https') {
    errors.push(invalid(at, scheme, `'https' is the only allowed URL scheme${FORM}`));
  }
  if (host === '') errors.push(invalid(at, host, `host must be specified${FORM}`));
  if (user !== undefined) {
    errors.push(invalid(at, user, 'user information is not permitted in the URL'));
  }
  if (fragment !== '') {
    errors.push(invalid(at, fragment, 'fragments are not permitted in the URL'));
  }
  if (query !== '') {
    errors.push(invalid(at, query, 'query parameters are not permitted in the URL'));
  }
  return errors;
}

function serviceErrors(service: ServiceReference, at: string): FieldError[] {
  const { name = '', namespace = '', port = 443, path = '' } = service;
  const errors: FieldError[] = [];
  if (name === '') errors.push(required(`${at}.name`));
  if (namespace === '') errors.push(required(`${at}.namespace`));
  for (const problem of portNumberProblems(port)) {
    errors.push(invalid(`${at}.port`, port, `port is not valid: ${problem}`));
  }
  return [...errors, ...validateGrammar(path, pathProblems, `${at}.path`)];
}

/** Limits the errors reported for one path, because each of them quotes the whole path. */
const PATH_PROBLEMS_MAX = 10;

function pathProblems(path: string): string[] {
  if (path === '' || path === '/') return [];
  const segments = path.slice(1).replace(/\/$/, '').split('/');
  const problems = path.startsWith('/') ? [] : ["must start with a '/'"];
  for (const [index, segment] of segments.entries()) {
    if (problems.length >= PATH_PROBLEMS_MAX) break;
    if (segment === '') problems.push(`segment[${index}] may not be empty`);
    else problems.push(...dnsSubdomainProblems(segment).map((why) => `segment[${index}]: ${why}`));
  }
  return problems;
}
