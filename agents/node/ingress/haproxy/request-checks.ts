/** The lines of HTTP frontends that refuse malformed requests, and mark unusual ones. */

import { PATH_BYTES_MAX } from './path-keys.ts';

/**
 * Also closes the connection: after a malformed header such as `Content-Length : 9`, HAProxy would
 * read the body as the next request.
 */
const REFUSE_AND_CLOSE = String.raw`http-request return status 400 hdr connection close content-type text/plain string "400 Bad Request\n"`;

/**
 * HAProxy accepts non-ASCII bytes in a request target only with the option
 * `accept-invalid-http-request`. That option also lets through a malformed version or header, a
 * fragment, and a URL whose host differs from the Host header. These lines refuse those requests
 * again. They cannot check the names of trailers, or the `RTSP` of `RTSP/1.0`, which no HAProxy
 * rule sees.
 *
 * The lines also define two ACLs: `unusual` for a path that may not be in normal form, and
 * `odd_names` for a header whose name has characters other than letters, digits and hyphens.
 */
export const CHECK_LINES = [
  'option accept-invalid-http-request',
  "http-request set-var(req.odd_names) bool(1) if { req.hdr_names(:) -m reg '[^a-zA-Z0-9:-]' }",
  'acl odd_names var(req.odd_names) -m found',
  // The characters of a token (RFC 9110, 5.6.2), and the colon that joins the names.
  String.raw`${REFUSE_AND_CLOSE} if odd_names { req.hdr_names(:) -m reg '[^\w:!#$%&\x27*+.^\x60|~-]' }`,
  `${REFUSE_AND_CLOSE} unless { req.ver 1.1 1.0 2.0 } { path -m beg / }`,
  // HAProxy takes `X/1.1` for HTTP/1.0 and passes it on, so a backend may frame it differently.
  `${REFUSE_AND_CLOSE} if { capture.req.ver HTTP/1.0 } !{ req.ver 1.0 }`,
  String.raw`${REFUSE_AND_CLOSE} if { req.hdrs -m reg '\x00' }`,
  "http-request deny status 400 if { url -m sub '#' }",
  String.raw`http-request deny status 400 if { req.fhdr(host) -m reg '^(?!([\w.-]*|\[[\w:.]+\])(:\d*)?$)' }`,
  // In HTTP/2 every URL is absolute, and HAProxy takes the Host header from it.
  'acl relative url -m beg /',
  'acl relative fc_http_major 2',
  'http-request deny status 400 if !relative { var(txn.host) -m found } !{ url,field(3,/),field(1,:),lower,rtrim(.),strcmp(txn.host) eq 0 }',
  'http-request set-uri %[pathq] unless relative',
  `http-request return status 414 if { path,length gt ${PATH_BYTES_MAX} }`,
  String.raw`http-request set-var(req.unusual) bool(1) if { path -m reg '[^!-~]|[%\\;]|//|/\.\.?(/|$)' }`,
  'acl unusual var(req.unusual) -m found',
];
