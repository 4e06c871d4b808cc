/**
 * Joins the translations of Gateways and Ingresses, which meet at the shared ingress Service. Pure.
 */

import { formatKey, keyOf } from '../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { withClientTrusts } from './client-trusts.ts';
import { SHARED_INGRESS_SERVICE } from './ingress-services.ts';
import type { HostPattern, Rule, ServerName, Socket, VirtualHost } from './model.ts';
import { CHALLENGES } from './model.ts';
import { providingNamespace, shieldHosts, wasProvider } from './ownership/certificates.ts';
import type { Owners } from './ownership/owners.ts';
import { oldestFirst, widerHosts } from './precedence.ts';
import type { Translation, Warning } from './translation.ts';

type WithHosts = Extract<Socket, { hosts: unknown }>;
/** One socket's rules and server names, by host. */
type Side = {
  readonly rules: ReadonlyMap<HostPattern, readonly Rule[]>;
  readonly serverNames: ReadonlyMap<HostPattern, ServerName>;
};
type Merge = {
  readonly owners: Owners;
  /** By `Rule.source`. */
  readonly objects: ReadonlyMap<string, KubeObject>;
  /** By the host and the source that is warned. */
  readonly warnings: Map<string, Warning>;
};

/** At a host that both have, the side with the oldest route or Ingress comes first. */
export function* mergeTranslations(
  gateways: Translation,
  ingresses: Translation,
  owners: Owners,
): Steps<Translation> {
  const statuses = [...gateways.statuses, ...ingresses.statuses];
  const objects = new Map(statuses.map(({ object }) => [sourceOf(object), object]));
  const merge: Merge = { owners, objects, warnings: new Map() };
  const sockets = new Map(gateways.sockets.map((socket) => [socketKey(socket), socket]));
  for (const socket of ingresses.sockets) {
    const other = sockets.get(socketKey(socket));
    // Gateways may not use the ports of Ingresses for another protocol.
    const isShared = other !== undefined && 'hosts' in other && 'hosts' in socket;
    sockets.set(socketKey(socket), isShared ? yield* mergeSockets(other, socket, merge) : socket);
  }
  for (const [key, socket] of sockets) {
    if (socket.protocol !== 'TLS' || socket.ingressService !== formatKey(SHARED_INGRESS_SERVICE))
      continue;
    const offered = [...gateways.sockets, ...ingresses.sockets].flatMap((one) =>
      one.protocol === 'TLS' && socketKey(one) === key ? one.serverNames : [],
    );
    sockets.set(key, yield* withClientTrusts(yield* shieldHosts(socket, offered, merge)));
  }
  // The parameters of the shared ingress Service come from the IngressClasses.
  const ingressServices = [...gateways.ingressServices, ...ingresses.ingressServices];
  return {
    ingressServices: [...new Map(ingressServices.map((one) => [formatKey(one), one])).values()],
    sockets: [...sockets.values()],
    statuses,
    warnings: [...gateways.warnings, ...ingresses.warnings, ...merge.warnings.values()],
  };
}

function* mergeSockets(ofGateways: WithHosts, ofIngresses: WithHosts, merge: Merge): Steps<Socket> {
  const [gateway, ingress] = [sideOf(ofGateways), sideOf(ofIngresses)];
  const names = [gateway, ingress].flatMap((side) => [
    ...side.rules.keys(),
    ...side.serverNames.keys(),
  ]);
  const ofIngress = new Map(ofIngresses.hosts.map((host) => [host.name, host]));
  const hosts: VirtualHost[] = [];
  const serverNames: ServerName[] = [];
  for (const name of new Set(names)) {
    const sides = orderSides(name, [gateway, ingress], merge);
    const offers = sides.flatMap((side) => side.serverNames.get(name) ?? []);
    const serverName = chooseServerName(offers, ofIngresses.port, merge);
    if (serverName !== undefined) serverNames.push(serverName);
    if (endsStep()) yield;
    if (!sides.some(({ rules }) => rules.has(name))) continue;
    // The rules of cert-manager's solvers come first, so that no catch-all rule hides them. A wider
    // Gateway host's rules come last, so that the solver does not hide that host.
    const challenges = ingress.rules.get(name)?.filter(isChallenge) ?? [];
    const covering = widerHosts(name).find(
      (pattern) => gateway.rules.has(pattern) || merge.owners.holdingOf(pattern),
    );
    const wider =
      challenges.length > 0 && covering !== undefined ? gateway.rules.get(covering) : [];
    const rules = [challenges, ...sides.map((side) => side.rules.get(name)), wider];
    hosts.push({
      ...ofIngress.get(name),
      name,
      rules: [...new Set(rules.flatMap((some) => some ?? []))],
    });
  }
  return { ...ofIngresses, hosts, ...(ofIngresses.protocol === 'TLS' && { serverNames }) };
}

/**
 * Returns the first server name, unless the second is from another namespace that the ledger
 * records as the name's provider.
 */
function chooseServerName(
  [first, other]: readonly ServerName[],
  port: number,
  { owners }: Merge,
): ServerName | undefined {
  const namespace = other && providingNamespace(other);
  if (!first || namespace === undefined || namespace === providingNamespace(first)) return first;
  return wasProvider(owners, namespace, { port, name: first.name }) ? other : first;
}

/**
 * Orders the Gateway side and the Ingress side of a host by their oldest objects, and warns the
 * younger object. A listener without routes comes last, so its certificate is used only while no
 * Ingress has one.
 */
function orderSides(
  name: HostPattern,
  [gateway, ingress]: [Side, Side],
  merge: Merge,
): [Side, Side] {
  const routes = usersOf(gateway, name, merge);
  const ingresses = usersOf(ingress, name, merge);
  // Among rules without a host, the paths of different namespaces do not overlap. So prefer an
  // Ingress that shares a namespace with a route: an unrelated Ingress's age must not decide.
  const namespaces = new Set(routes.map(({ metadata }) => metadata.namespace));
  const related = ingresses.find(
    ({ metadata }) => name !== '' || namespaces.has(metadata.namespace),
  );
  const [route, rival] = [routes[0], related ?? ingresses[0]];
  if (route === undefined || rival === undefined)
    return rival ? [ingress, gateway] : [gateway, ingress];
  const isRouteOlder = oldestFirst(route, rival) < 0;
  const [older, object] = isRouteOlder ? [route, rival] : [rival, route];
  const message = `${name ? `host ${name}` : 'any host'} is also served by the older ${sourceOf(older)}, whose rules and certificate come first`;
  if (related)
    merge.warnings.set(`${name} ${sourceOf(object)}`, { object, reason: 'Conflict', message });
  return isRouteOlder ? [gateway, ingress] : [ingress, gateway];
}

/** Returns the objects that serve the host on this side, the oldest first. */
function usersOf(side: Side, name: HostPattern, { objects }: Merge): KubeObject[] {
  const rules = side.rules.get(name)?.filter((rule) => !isChallenge(rule)) ?? [];
  const serverName = side.serverNames.get(name);
  const sources = new Set(rules.map(({ source }) => source));
  if (serverName?.mode !== 'https' && serverName?.source) sources.add(serverName.source);
  return [...sources].flatMap((source) => objects.get(source) ?? []).sort(oldestFirst);
}

function sideOf(socket: WithHosts): Side {
  const serverNames = socket.protocol === 'TLS' ? socket.serverNames : [];
  return {
    rules: new Map(socket.hosts.map(({ name, rules }) => [name, rules])),
    serverNames: new Map(serverNames.map((one) => [one.name, one])),
  };
}

const sourceOf = (object: KubeObject): string => `${object.kind}/${keyOf(object)}`;

const socketKey = ({ ingressService, port, protocol }: Socket): string =>
  `${ingressService} ${port} ${protocol === 'UDP' ? 'UDP' : 'TCP'}`;

/** True for the rule of one challenge, as a solver of cert-manager has it. */
export const isChallenge = ({ path }: Rule): boolean =>
  path.type === 'exact' && path.value.startsWith(`${CHALLENGES}/`);
