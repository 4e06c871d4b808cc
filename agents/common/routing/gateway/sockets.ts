/** Flattens the listeners of a port, with their routes, into a socket of the model. */

import { formatKey, keyOf } from '../../../../src/client/keys.ts';
import { appendTo } from '../../../../src/lib/append-to.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { HostPattern, Rule, ServerName, Socket, VirtualHost } from '../model.ts';
import { coveringPatterns } from '../precedence.ts';
import { ruleAt, targetsAt } from './gateway-tls.ts';
import { type Listener, whyInvalid } from './listeners.ts';
import type { Port } from './placement.ts';
import type { Rank, Route } from './route.ts';

type Listeners = ReadonlyMap<HostPattern, Listener>;

/** The port's socket; undefined if none of its listeners is valid. */
export function* socketOf({ protocol, ...held }: Port): Steps<Socket | undefined> {
  const valid = new Map([...held.listeners].filter(([, listener]) => !whyInvalid(listener)));
  if (valid.size === 0) return undefined;
  const place = { ingressService: formatKey(held.ingressService), port: held.port };
  if (protocol === 'TCP' || protocol === 'UDP') {
    // Plain TCP or UDP traffic cannot be assigned to one of several routes, so the oldest route
    // gets all of it.
    return { ...place, protocol, targets: valid.get('')?.table.routesAt('')[0]?.targets ?? [] };
  }
  const hosts: VirtualHost[] = [];
  const serverNames: ServerName[] = [];
  for (const listener of valid.values()) {
    const { mode, certificates, clientTrust } = listener;
    const gateway = held.gateways.get(listener);
    const provider = `Gateway/${gateway && keyOf(gateway)}`;
    const sorted = new Map<HostPattern, readonly Rule[]>();
    const isStranger = (other: Listener) =>
      held.gateways.get(other)?.metadata.namespace !== gateway?.metadata.namespace;
    for (const { name, hasOwnServerName } of namesOf(listener, valid, isStranger)) {
      if (mode === 'https' && hasOwnServerName)
        serverNames.push({
          name,
          mode,
          certificates,
          ...(clientTrust && { clientTrust }),
          strictHost: true,
          provider,
        });
      if (mode === 'http' || mode === 'https')
        hosts.push({ name, rules: yield* rulesOf(listener, name, sorted) });
      else if (name !== '' || listener.table.routesAt(name).length > 0)
        serverNames.push({ ...serverNameOf(listener, name), provider });
      if (endsStep()) yield;
    }
  }
  if (protocol === 'HTTP') return { ...place, protocol, hosts };
  // On a port that serves no HTTPS, a connection for an unknown server name is closed instead of
  // being answered with a 404.
  const isRaw = hosts.length === 0 && !held.hasIngresses;
  if (isRaw && !serverNames.some(({ name }) => name === ''))
    serverNames.push({ name: '', mode: 'passthrough', targets: [] });
  return { ...place, protocol, serverNames, hosts };
}

/**
 * Yields the host names that a listener serves. By the Gateway API's listener isolation, a name
 * belongs to the most specific listener that covers it, so a listener's own hostname is a host even
 * without routes.
 *
 * A more specific listener of a Gateway in another namespace takes only the names that it uses
 * itself. A name that skips such a listener needs its own TLS server name.
 */
function* namesOf(
  listener: Listener,
  all: Listeners,
  isStranger: (other: Listener) => boolean,
): Iterable<{ name: HostPattern; hasOwnServerName: boolean }> {
  yield { name: listener.pattern, hasOwnServerName: true };
  for (const name of listener.table.patterns()) {
    if (name === listener.pattern) continue;
    const covering = coveringPatterns(name).flatMap((pattern) => all.get(pattern) ?? []);
    const owner = covering.find(
      (one) => !isStranger(one) || one.pattern === name || one.table.routesAt(name).length > 0,
    );
    if (owner === listener) yield { name, hasOwnServerName: owner !== covering[0] };
  }
}

/**
 * Returns the rules for a host: those of the most specific hostname, then those of each wider
 * hostname whose routes are of the same kind. `sorted` caches each pattern's sorted rules for later
 * hosts.
 */
function* rulesOf(
  listener: Listener,
  name: HostPattern,
  sorted: Map<HostPattern, readonly Rule[]>,
): Steps<Rule[]> {
  const rules: Rule[] = [];
  let kind: Route['kind'] | undefined;
  for (const pattern of coveringPatterns(name)) {
    const routes = listener.table.routesAt(pattern);
    kind ??= routes[0]?.kind;
    if (kind === undefined || routes[0]?.kind !== kind) continue;
    const own = sorted.get(pattern) ?? (yield* sortRules(routes, listener));
    sorted.set(pattern, own);
    for (const rule of own) {
      rules.push(rule);
      if (matchesAll(rule)) return rules;
      if (endsStep()) yield;
    }
  }
  return rules;
}

/** Ties keep their order: the older route, then the earlier rule. */
function* sortRules(routes: readonly Route[], listener: Listener): Steps<Rule[]> {
  const byRank = new Map<Rank, Rule[]>();
  for (const route of routes) {
    for (const { rule, rank } of route.rules) {
      appendTo(byRank, rank, ruleAt(listener, rule));
      if (endsStep()) yield;
    }
  }
  const ranks = [...byRank.keys()].sort().reverse();
  return ranks.flatMap((rank) => byRank.get(rank) ?? []);
}

const matchesAll = ({ path, conditions }: Rule): boolean =>
  path.type === 'prefix' && path.value === '/' && conditions.length === 0;

/** The oldest route of a name gets its connections. Without one they are closed. */
function serverNameOf(listener: Listener, name: HostPattern): ServerName {
  const { mode, table, certificates } = listener;
  const [route] = table.routesAt(name);
  const owned = { name, ...(route && { source: route.source }) };
  return mode === 'terminate'
    ? { ...owned, mode, certificates, targets: targetsAt(listener, route?.terminatedTargets ?? []) }
    : { ...owned, mode: 'passthrough', targets: route?.targets ?? [] };
}
