/** Keeps a wider server name of one namespace from taking the TLS connections of another's host. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { HostPattern, ServerName, Socket } from '../model.ts';
import { widerHosts } from '../precedence.ts';
import { holdsFact } from './names.ts';
import type { Holding, Owners } from './owners.ts';

type TlsSocket = Extract<Socket, { protocol: 'TLS' }>;
type Site = {
  readonly owners: Owners;
  /** By `ServerName.provider`. */
  readonly objects: ReadonlyMap<string, KubeObject>;
};

/**
 * True if the ledger records the namespace as the provider of this server name on the shared
 * ingress Service.
 */
export function wasProvider(
  { ledger }: Owners,
  namespace: string,
  { port, name }: { readonly port: number; readonly name: HostPattern },
): boolean {
  return ledger.had(namespace, `terminates ${port} ${name}`);
}

/** The namespace of a server name's provider; undefined for the default certificate. */
export const providingNamespace = ({ provider }: ServerName): string | undefined =>
  provider?.split('/')[1];

/**
 * Gives a host its own server name if a wider server name from an untrusted namespace would
 * otherwise apply. `offered` also includes the server names that lost a conflict.
 */
export function* shieldHosts(
  socket: TlsSocket,
  offered: readonly ServerName[],
  site: Site,
): Steps<TlsSocket> {
  const { owners } = site;
  const { port, serverNames, hosts } = socket;
  const candidates = Map.groupBy([...serverNames, ...offered], ({ name }) => name);
  const shields: ServerName[] = [];
  for (const { name } of hosts) {
    if (endsStep()) yield;
    const holding = owners.holdingOf(name);
    if (holding === undefined || candidates.has(name)) continue;
    const wider = widerHosts(name).flatMap((pattern) => candidates.get(pattern) ?? []);
    const chosen = choose(holding, wider, site);
    if (chosen !== wider[0])
      shields.push({ ...(chosen ?? { mode: 'https', certificates: [] }), name });
  }
  for (const serverName of serverNames) {
    const namespace = providingNamespace(serverName);
    if (namespace !== undefined && owners.holdingOf(serverName.name) === undefined)
      owners.ledger.note(namespace, `terminates ${port} ${serverName.name}`);
  }
  return { ...socket, serverNames: [...serverNames, ...shields] };
}

/**
 * Chooses among the wider server names that cover a host: the first that the host's owner trusts or
 * has inherited. A host without a trusted one inherits the certificate that is in place when the
 * host is first used.
 */
function choose(
  { namespace, name }: Holding,
  wider: readonly ServerName[],
  { owners, objects }: Site,
): ServerName | undefined {
  const { ledger } = owners;
  const isTrusted = ({ provider }: ServerName) => {
    const object = provider === undefined ? undefined : objects.get(provider);
    return object === undefined || owners.allows({ object, name, gateway: object });
  };
  const factOf = (one: ServerName) => `inherits ${name.value} from ${providingNamespace(one)}`;
  const isNew = !ledger.had(namespace, holdsFact(name));
  const mayInherit = ledger.isAdopting || (isNew && !wider.some(isTrusted));
  const isInherited = (one: ServerName) =>
    one.mode === 'https' && (mayInherit || ledger.had(namespace, factOf(one)));
  const chosen = wider.find((one) => isTrusted(one) || isInherited(one));
  if (chosen === undefined || isTrusted(chosen)) return chosen;
  ledger.note(namespace, factOf(chosen));
  if (chosen.mode !== 'https' || chosen.clientTrust === undefined) return chosen;
  // The other namespace only lends its certificate. It must not decide which clients may connect,
  // so its client CAs are dropped.
  const { clientTrust: _, ...lent } = chosen;
  return lent;
}
