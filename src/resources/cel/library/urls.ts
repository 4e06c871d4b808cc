/**
 * The URL library of Kubernetes. It has the syntax of Go's net/url, which, unlike JavaScript's URL,
 * keeps default ports, the case of hosts and `..` in paths.
 */

import { attempt, BuiltMap, Failure, fail, Opaque, type Value } from '../values.ts';
import { quote } from './conversions.ts';
import { COPIES, type Overload, overload, spendParsing } from './overload.ts';

const URL_TYPE = 'kubernetes.URL';
const PARTS = /^(?:([a-z][a-z\d+.-]*):)?(?:\/\/([^/?]*))?([^?]*)(?:\?(.*))?$/is;
const BAD_ESCAPE = /%(?![\da-f]{2}).{0,2}/is;
const PORT = /:(\d*)$/;

class Url extends Opaque {
  readonly type = URL_TYPE;
  readonly key: string;
  readonly scheme: string;
  readonly host: string;
  readonly path: string;
  readonly query: string;

  constructor(text: string) {
    super();
    const error = requestUriError(text);
    if (error !== undefined) fail(`URL parse error during conversion from string: ${error}`);
    const [, scheme = '', authority = '', path = '', query = ''] =
      PARTS.exec(text.split('#', 1)[0] ?? '') ?? [];
    this.scheme = scheme.toLowerCase();
    this.key = this.scheme + text.slice(scheme.length);
    this.host = decode(authority.slice(authority.lastIndexOf('@') + 1)).toString();
    // In an opaque URL such as `mailto:a@b`, the text after the scheme is not a path.
    this.path = scheme === '' || path.startsWith('/') ? path : '';
    this.query = query;
  }
}

/** Declares `url()` and the methods of its values. */
export function urlFunctions(): Overload[] {
  const getter = (name: string, read: (url: Url) => Value, type = 'string') =>
    overload(`.get${name}(${URL_TYPE}): ${type}`, (url: Url) => {
      spendParsing(url.key);
      return read(url);
    });
  return [
    overload(`url(string): ${URL_TYPE}`, (text: string) => new Url(text), COPIES),
    overload('isURL(string): bool', (text: string) => requestUriError(text) === undefined),
    getter('Scheme', ({ scheme }) => scheme),
    getter('Host', ({ host }) => host),
    getter('Hostname', ({ host }) => host.replace(PORT, '').replace(/^\[(.*)\]$/, '$1')),
    getter('Port', ({ host }) => PORT.exec(host)?.[1] ?? ''),
    getter('EscapedPath', escapedPath),
    getter('Query', queryOf, 'map(string, list(string))'),
  ];
}

/** Go's error for a text that is neither an absolute URL nor an absolute path. */
export function requestUriError(text: string): string | undefined {
  spendParsing(text);
  const found = attempt(checkRequestUri, text);
  return found instanceof Failure ? `parse ${quote(text)}: ${found.message}` : undefined;
}

function checkRequestUri(text: string): void {
  if (/[^ -~\x80-\uffff]/.test(text)) fail('net/url: invalid control character in URL');
  if (text === '') fail('empty url');
  if (text.startsWith(':')) fail('missing protocol scheme');
  const [, scheme, authority = '', path = ''] = PARTS.exec(text) ?? [];
  if (scheme !== undefined) checkAuthority(authority);
  else if (text !== '*' && !text.startsWith('/')) fail('invalid URI for request');
  refuseEscape(BAD_ESCAPE, path.startsWith('/') ? authority + path : authority);
}

function checkAuthority(authority: string): void {
  const start = authority.lastIndexOf('@') + 1;
  const host = authority.slice(start);
  if (host.startsWith('[') && !host.includes(']')) fail("missing ']' in host");
  const end = host.startsWith('[') ? host.lastIndexOf(']') + 1 : host.lastIndexOf(':');
  const port = end < 0 ? '' : host.slice(end);
  if (!/^(?::\d*)?$/.test(port)) fail(`invalid port ${quote(port)} after host`);
  refuseEscape(/%(?!25|[89a-f][\da-f]).{0,2}/i, host);
  const [character] = /[ #\\^`{|}]/.exec(host) ?? [];
  if (character !== undefined) fail(`invalid character ${quote(character)} in host name`);
  if (/[^\w.:~!$&'()*+,;=%@-]/.test(authority.slice(0, start))) fail('net/url: invalid userinfo');
}

function refuseEscape(pattern: RegExp, text: string): void {
  const [found] = pattern.exec(text) ?? [];
  if (found !== undefined) fail(`invalid URL escape ${quote(found)}`);
}

function decode(text: string): Buffer {
  const byteOf = (_: string, hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
  return Buffer.from(
    Buffer.from(text)
      .toString('latin1')
      .replaceAll(/%([\da-f]{2})/gi, byteOf),
    'latin1',
  );
}

/** A path that is validly escaped stays as it was written. */
function escapedPath({ path }: Url): string {
  if (/^[\w.~$&+,/:;=@!'()*[\]%-]*$/.test(path)) return path;
  const escaped = (byte: string) => `%${Buffer.from(byte, 'latin1').toString('hex').toUpperCase()}`;
  return decode(path)
    .toString('latin1')
    .replaceAll(/[^\w.~$&+,/:;=@-]/g, escaped);
}

/** Parses the query into the list of values for each key. Malformed pairs are left out. */
function queryOf({ query }: Url): BuiltMap {
  const pairs = query.split('&').filter((pair) => !pair.includes(';') && !BAD_ESCAPE.test(pair));
  const map = new BuiltMap();
  for (const [key, all] of Map.groupBy(
    new URLSearchParams(`?${pairs.join('&')}`),
    ([key]) => key,
  )) {
    map.set(
      key,
      all.map(([, value]) => value),
    );
  }
  return map;
}
