/** The names of the shared ingress Service that listeners and routes use. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { HostPattern } from '../model.ts';
import { hostName, type Name, pathName } from '../ownership/names.ts';
import type { Owners, Use } from '../ownership/owners.ts';
import { Problem, type Stored } from './conditions.ts';
import { type Gateway, isSharing, parentsOf } from './gateways.ts';
import type { Listener } from './listeners.ts';
import type { Route } from './route.ts';
import { INGRESS_PORTS } from './shared-ports.ts';

/** A listener, and the intersections of a route's hostnames with its own. */
export type Binding = { readonly listener: Listener; readonly patterns: readonly HostPattern[] };

type SelectingRoute = {
  readonly object: Stored;
  readonly route: Route;
  readonly references: readonly {
    readonly site: { readonly gateway: Gateway };
    readonly selected: readonly Binding[] | Problem;
  }[];
};

/**
 * Returns the names that are used through the Gateways that `counts` accepts. The default is the
 * Gateways on the shared ingress Service, since a Gateway with its own address competes with nobody
 * for names.
 */
export function* usesOf(
  gateways: readonly Gateway[],
  routes: readonly SelectingRoute[],
  counts: (gateway: Gateway) => boolean = isSharing,
): Steps<Use[]> {
  const uses = listenerUses(gateways.filter(counts)).map(({ use }) => use);
  for (const { object, route, references } of routes) {
    for (const { site, selected } of references) {
      if (!counts(site.gateway) || selected instanceof Problem) continue;
      for (const { listener, patterns } of selected) {
        for (const name of patterns.flatMap((pattern) => namesOf(route, listener, pattern)))
          uses.push({ object, name, gateway: site.gateway.object });
        if (endsStep()) yield;
      }
    }
    yield;
  }
  return uses;
}

/** Refuses the listeners whose hostname is another namespace's. */
export function* refuseForeignListeners(owners: Owners, gateways: readonly Gateway[]): Steps<void> {
  for (const { listener, use } of listenerUses(gateways.filter(isSharing))) {
    const why = owners.whyRefused(use);
    if (why !== undefined) listener.refused = conflict(why);
    if (endsStep()) yield;
  }
}

/** The route's bindings to the listeners of a Gateway, without the names of other namespaces. */
export function* withoutForeignNames(
  owners: Owners,
  { object, route }: SelectingRoute,
  { gateway, bindings }: { readonly gateway: Gateway; readonly bindings: readonly Binding[] },
): Steps<readonly Binding[] | Problem> {
  if (!isSharing(gateway)) return bindings;
  const left: Binding[] = [];
  let refusal: string | undefined;
  for (const { listener, patterns } of bindings) {
    const own: HostPattern[] = [];
    for (const pattern of patterns) {
      const uses = namesOf(route, listener, pattern).map((name) => ({
        object,
        name,
        gateway: gateway.object,
      }));
      const [why] = uses.flatMap((use) => owners.whyRefused(use) ?? []);
      if (why === undefined) own.push(pattern);
      refusal ??= why;
      if (pattern === '' || endsStep()) yield;
    }
    if (own.length > 0) left.push({ listener, patterns: own });
  }
  return left.length === 0 && refusal !== undefined ? conflict(refusal) : left;
}

function listenerUses(gateways: readonly Gateway[]): { listener: Listener; use: Use }[] {
  return gateways.flatMap((gateway) =>
    parentsOf(gateway).flatMap(({ object, listeners }) =>
      listeners
        .filter(({ pattern, refused }) => pattern !== '' && !refused)
        .map((listener) => {
          const use = { object, name: hostName(listener.pattern), gateway: gateway.object };
          return { listener, use };
        }),
    ),
  );
}

/**
 * Returns the names that a route uses at a listener. A route without a hostname can collide with
 * other namespaces only on the ports of Ingresses, so it uses no names on other ports.
 */
function namesOf({ kind, rules }: Route, { port }: Listener, pattern: HostPattern): Name[] {
  if (pattern !== '') return [hostName(pattern)];
  if (kind === 'UDPRoute' || kind === 'TCPRoute' || !INGRESS_PORTS.has(port)) return [];
  if (kind === 'TLSRoute') return [pathName('route', { type: 'prefix', value: '/' })];
  return rules.map(({ rule }) => pathName('route', rule.path));
}

const conflict = (why: string) => new Problem('HostnameConflict', `The ${why}`);
