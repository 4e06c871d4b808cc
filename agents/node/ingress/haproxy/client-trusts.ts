/**
 * The inner sockets that ask clients for certificates: one for each ClientTrust of a listener, and
 * named by its id. So a rule can tell exactly which CAs have verified its request's connection,
 * whatever the server name was and however long ago the handshake.
 */

import type { ClientTrust, ServerName } from '../../../common/routing/model.ts';
import type { Listener } from '../proxy-state.ts';
import { authoritiesFileOf, crtListOf, digest, REVOCATIONS } from './names.ts';

export type VerifyingSocket = {
  readonly trust: ClientTrust;
  /** Used instead of the port in the name of this socket's crt-list. */
  readonly listName: string;
  /** The server names that have this trust, and the default server name. */
  readonly serverNames: readonly ServerName[];
};

/**
 * Turns the TLS session cache off while a verifying socket exists. The cache is shared by all
 * sockets, and a resumed session is not verified again.
 */
export const NO_SESSION_CACHE = 'tune.ssl.cachesize 0';

/** Returns a listener's verifying sockets, sorted by the id of their trust. */
export function verifyingSocketsOf({ socket, port }: Listener): VerifyingSocket[] {
  const all = socket.protocol === 'TLS' ? socket.serverNames : [];
  const fallback = all.filter(({ name }) => name === '');
  const byId = Map.groupBy(all.filter(trustOf), (name) => trustOf(name)?.id);
  return [...byId.values()]
    .flatMap((names) => {
      const trust = names[0] && trustOf(names[0]);
      if (trust === undefined) return [];
      const serverNames = [...new Set([...names, ...fallback])];
      return [{ trust, listName: `${port}-${trust.id}`, serverNames }];
    })
    .sort((a, b) => (a.trust.id < b.trust.id ? -1 : 1));
}

/**
 * The options of a verifying socket's `bind` line. Unless `failsHandshake` is set, the handshake
 * accepts any certificate or none, and the rules decide later.
 */
export function verifySettings({ trust, listName }: VerifyingSocket): string {
  const { id, pem, crl, failsHandshake } = trust;
  return [
    ` name ${id} ssl crt-list ${crtListOf(listName)} alpn h2,http/1.1 no-tls-tickets`,
    `ca-file ${authoritiesFileOf(pem)}`,
    ...(crl === undefined ? [] : [`crl-file ${revocationsFileOf(crl)}`]),
    failsHandshake ? 'verify required' : 'verify optional ca-ignore-err all crt-ignore-err all',
  ].join(' ');
}

/** The files of CAs and revocations that `verifySettings` names. */
export function trustFiles({ pem, crl }: ClientTrust): [name: string, content: string][] {
  const authorities: [string, string] = [authoritiesFileOf(pem), pem];
  return crl === undefined ? [authorities] : [authorities, [revocationsFileOf(crl), crl]];
}

const trustOf = (name: ServerName): ClientTrust | undefined =>
  name.mode === 'https' ? name.clientTrust : undefined;

const revocationsFileOf = (crl: string): string => `${REVOCATIONS}${digest(crl)}.pem`;
