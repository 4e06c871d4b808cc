/** Makes the handshakes of a socket ask for the certificates that its hosts want. Pure. */

import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { HostPattern, ServerName, Socket } from './model.ts';
import { widerHosts } from './precedence.ts';

type TlsSocket = Extract<Socket, { protocol: 'TLS' }>;

const NO_CERTIFICATE = { mode: 'https', certificates: [] } as const;

/**
 * Gives each TLS server name the ClientTrust (the CAs for client certificates) of the host that
 * serves it. If the wider server name that covers a host would ask clients for something else than
 * the host wants, the host gets its own server name with the same server certificate.
 */
export function* withClientTrusts(socket: TlsSocket): Steps<TlsSocket> {
  if (!socket.hosts.some(({ clientTrust }) => clientTrust)) return socket;
  const given = new Map(socket.serverNames.map((one) => [one.name, one]));
  const hosts = new Map(socket.hosts.map((one) => [one.name, one]));
  const names = [...new Set([...given.keys(), ...hosts.keys()])];
  const httpsOf = (name: HostPattern) => {
    const wider = closest(given, name);
    return { ...(wider?.mode === 'https' ? wider : NO_CERTIFICATE), name };
  };
  const asking = new Map<HostPattern, ServerName>();
  for (const name of names) {
    const clientTrust = closest(hosts, name)?.clientTrust;
    const isHttps = (given.get(name)?.mode ?? 'https') === 'https';
    if (clientTrust && isHttps) asking.set(name, { clientTrust, ...httpsOf(name) });
    if (endsStep()) yield;
  }
  const all = new Map([...given, ...asking]);
  const spared: ServerName[] = [];
  for (const name of names) {
    const wider = all.has(name) ? undefined : closest(all, name);
    if (wider !== undefined && asking.has(wider.name)) spared.push(httpsOf(name));
    if (endsStep()) yield;
  }
  return { ...socket, serverNames: [...all.values(), ...spared] };
}

function closest<T>(map: ReadonlyMap<HostPattern, T>, name: HostPattern): T | undefined {
  return widerHosts(name)
    .map((pattern) => map.get(pattern))
    .find(Boolean);
}
