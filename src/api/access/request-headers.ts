/**
 * An authenticating proxy: a client that presents the proxy's certificate may name the user in
 * request headers.
 */

import 'reflect-metadata';
import type { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { X509Certificate as Parsed } from '@peculiar/x509';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { chainFault } from '../../lib/outbound/verify-chain.ts';
import type { AuthenticatingProxy } from '../auth/authenticator.ts';
import { decodeKey, headersOf } from '../auth/impersonation.ts';
import { createRefusalLog, type Refusal } from '../refusal-log.ts';
import type { HttpRequest, UserInfo } from '../types.ts';

/** The --requestheader flags. Names of headers are in lower case. */
export type ProxyOptions = {
  /**
   * CA certificates, PEM. One of them must have signed the proxy's certificate directly, because
   * Node's TLS server does not expose the intermediates that a client sends.
   */
  readonly authorities: string;
  /** Common names of the proxy's certificates. Empty: every name. */
  readonly allowedNames: readonly string[];
  readonly usernameHeaders: readonly string[];
  readonly uidHeaders: readonly string[];
  readonly groupHeaders: readonly string[];
  readonly extraPrefixes: readonly string[];
};

/** Until when a connection is trusted as the proxy's, and the reason to log after that time. */
type Trust = { readonly untilMs: number; readonly why: Refusal };

const KNOWN_MAX = 256;
const EXPIRED: Refusal = { problem: 'the client certificate has expired' };
const NO_CERTIFICATE: Refusal = { problem: 'the connection has no client certificate' };

/** Creates the authenticator. */
export function createProxy(
  components: { readonly clock: Clock; readonly log: Logger },
  options: ProxyOptions,
): AuthenticatingProxy {
  const { clock } = components;
  const refuse = createRefusalLog(components, "a proxy's headers are ignored");
  const { usernameHeaders, uidHeaders, groupHeaders, extraPrefixes } = options;
  const named = new Set([...usernameHeaders, ...uidHeaders, ...groupHeaders]);
  const connections = new WeakMap<TLSSocket, Trust>();
  /**
   * Expiry times of verified certificates, by fingerprint. Saves verifying again for a proxy that
   * opens a new connection for each request.
   */
  const known = new Map<string, number>();

  function trustOf(socket: TLSSocket): Trust {
    const leaf = socket.getPeerX509Certificate?.();
    if (leaf === undefined) return { untilMs: 0, why: NO_CERTIFICATE };
    const untilMs = known.get(leaf.fingerprint256) ?? 0;
    if (untilMs > clock.nowMs()) return { untilMs, why: EXPIRED };
    const why = faultOf(leaf, options, clock.nowMs());
    if (why !== undefined) return { untilMs: 0, why };
    const endMs = Date.parse(leaf.validTo);
    if (known.size >= KNOWN_MAX) known.clear();
    known.set(leaf.fingerprint256, endMs);
    return { untilMs: endMs, why: EXPIRED };
  }

  return {
    userOf(request) {
      const socket = request.socket as TLSSocket;
      const trust = connections.get(socket) ?? trustOf(socket);
      connections.set(socket, trust);
      if (clock.nowMs() < trust.untilMs) return namedUser(request, options);
      // Log only if a username header is present. Without one, this is an ordinary client.
      if (usernameHeaders.some((name) => request.headers[name])) refuse(trust.why);
      return undefined;
    },
    removeHeaders({ headers }) {
      for (const name in headers) {
        const isExtra = extraPrefixes.some((prefix) => name.startsWith(prefix));
        if (isExtra || named.has(name)) delete headers[name];
      }
    },
  };
}

/** Why the certificate is not the proxy's; undefined if it is. */
function faultOf(leaf: X509Certificate, options: ProxyOptions, nowMs: number): Refusal | undefined {
  const { authorities: bundle, allowedNames } = options;
  const fault = chainFault(leaf, [], { bundle, nowMs, isTrustedByOpenSsl: false, role: 'client' });
  if (fault !== undefined) {
    const problem = '--requestheader-client-ca-file does not cover the client certificate';
    return { problem, detail: fault };
  }
  // Of several common names Go takes the last.
  const name = new Parsed(leaf.raw).subjectName.getField('CN').at(-1) ?? '';
  if (allowedNames.length === 0 || allowedNames.includes(name)) return undefined;
  const problem = "the client certificate's common name is not in --requestheader-allowed-names";
  return { problem, detail: name };
}

function namedUser(request: HttpRequest, options: ProxyOptions): UserInfo | undefined {
  const headers = headersOf(request, '');
  // Node reads a header as Latin-1, where proxies write UTF-8.
  const valuesOf = (name: string) =>
    (headers[name] ?? []).map((value) => Buffer.from(value, 'latin1').toString());
  const firstOf = (names: readonly string[]) =>
    names.map((name) => valuesOf(name)[0]).find((value) => value);
  const [name, uid] = [firstOf(options.usernameHeaders), firstOf(options.uidHeaders)];
  if (name === undefined) return undefined;
  const groups = options.groupHeaders.flatMap(valuesOf).filter((group) => group !== '');
  const extra = new Map<string, string[]>();
  for (const prefix of options.extraPrefixes) {
    for (const header of Object.keys(headers).filter((one) => one.startsWith(prefix))) {
      const key = decodeKey(header.slice(prefix.length));
      extra.set(key, [...(extra.get(key) ?? []), ...valuesOf(header)]);
    }
  }
  return {
    name,
    ...(uid !== undefined && { uid }),
    groups,
    ...(extra.size > 0 && { extra: Object.fromEntries(extra) }),
  };
}
