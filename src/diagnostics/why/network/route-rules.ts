/** Compares the rules of a route with those that the proxies have of it. */

import { patternOf } from '../../../../agents/common/routing/gateway/hostnames.ts';
import type { Socket, Target } from '../../../../agents/common/routing/model.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { Path } from './probed/path.ts';
import { evaluateProxyPolicies } from './proxy-policies.ts';
import { type PlacedRule, sourceOf } from './routing.ts';
import {
  correct,
  evaluateHandshake,
  evaluateHidden,
  evaluateIngressService,
  evaluateUses,
  failureOf,
  gravest,
  lostTo,
  placeOf,
  type Served,
  spellHost,
  usesOf,
} from './served.ts';

export type Reference = {
  kind?: string;
  namespace?: string;
  name: string;
  port?: number;
  weight?: number;
};

type Match = { path?: { type?: string; value?: string } };

export type Route = KubeObject & {
  spec?: {
    parentRefs?: Reference[];
    hostnames?: string[];
    rules?: { matches?: Match[]; backendRefs?: Reference[] }[];
  };
};

/** The connections of a socket that go to one route's backends. */
type Stream = {
  readonly socket: Socket;
  readonly host: string;
  readonly targets: readonly Target[];
};

/** The finding of an accepted route; undefined if the proxies serve all of it. */
export function* evaluateRules(route: Route, of: Served): Steps<Finding | undefined> {
  const hasRequests = route.kind === 'HTTPRoute' || route.kind === 'GRPCRoute';
  return yield* hasRequests ? evaluateRequests(route, of) : evaluateStreams(route, of);
}

/** The sockets at which the route's clients enter, and its backends over TCP. */
export function pathOf(route: Route, { rules, sockets, routing }: Served): Path {
  if (rules.length > 0) return { sockets, uses: usesOf(rules) };
  const path = pathOfStreams(routing.sockets.flatMap((socket) => streamsOf(route, socket)));
  return route.kind === 'UDPRoute' ? { ...path, uses: [] } : path;
}

/** True if some socket has a rule or the backends of the route. */
export function isPlaced(route: Route, { rules, routing }: Served): boolean {
  return rules.length > 0 || routing.sockets.some((socket) => streamsOf(route, socket).length > 0);
}

/** The Services that the rules name, and give a share of their requests. */
export function backendsOf({ metadata, spec }: Route) {
  return (spec?.rules ?? [])
    .flatMap(({ backendRefs = [] }) => backendRefs)
    .filter(({ kind = 'Service', weight }) => kind === 'Service' && weight !== 0)
    .map(({ namespace = metadata.namespace ?? '', name, port }) => ({ namespace, name, port }));
}

function* evaluateRequests(route: Route, of: Served): Steps<Finding | undefined> {
  const named = new Set(route.spec?.hostnames?.map(patternOf));
  const hosts = new Map<Socket, Set<string>>();
  let failing: PlacedRule | undefined;
  for (const placed of of.rules) {
    if (failureOf(placed.rule)) failing ??= placed;
    hosts.set(placed.socket, (hosts.get(placed.socket) ?? new Set()).add(placed.host));
    yield;
  }
  const isOwnRule = ({ rule }: PlacedRule) => rule.source === sourceOf(route);
  let handshake: Finding | undefined;
  for (const [socket, names] of hosts) {
    for (const host of names) {
      // A wildcard route's rules are copied to the hosts of other routes. A bad certificate on such
      // a host is the other route's fault.
      const isOwn = named.has(host) || of.routing.rulesAt(host).every(isOwnRule);
      if (isOwn) handshake ??= evaluateHandshake(of, socket, host);
      yield;
    }
  }
  return gravest([
    evaluateCatchAll(route, of, named) ?? (yield* evaluateHidden(of, named)),
    failing && {
      severity: 'error',
      reason: 'NoBackend',
      cause: `${of.title} answers ${placeOf(failing)} with ${failureOf(failing.rule)}: the rule has no usable backend; see its backendRefs and their BackendTLSPolicies`,
      remedies: [correct(of)],
    },
    yield* evaluateUses(of, usesOf(of.rules)),
    yield* evaluateProxyPolicies(of, usesOf(of.rules)),
    handshake,
    evaluateIngressService(of, of.sockets),
  ]);
}

/**
 * Finds a route that loses to a catch-all rule. A host's rules end at the first rule that matches
 * every request, so the losing rules are missing from the translation instead of being marked as
 * hidden.
 */
function evaluateCatchAll(
  route: Route,
  of: Served,
  named: ReadonlySet<string>,
): Finding | undefined {
  const wantsAll = route.spec?.rules?.some(
    ({ matches = [] }) => matches.length === 0 || matches.some(matchesAll),
  );
  const [first = ''] = named;
  if (!wantsAll) return of.rules.length > 0 ? undefined : lostTo(of, spellHost(first), undefined);
  const held = new Set(of.rules.filter(isCatchAll).map(({ host }) => host));
  const holderAt = (host: string) => of.routing.rulesAt(host).find(isCatchAll)?.rule.source;
  const lost = held.size === 0 ? first : [...named].find((one) => !held.has(one) && holderAt(one));
  return lost === undefined ? undefined : lostTo(of, `${spellHost(lost)}/`, holderAt(lost));
}

function isCatchAll({ rule: { path, conditions } }: PlacedRule): boolean {
  return path.type === 'prefix' && path.value === '/' && conditions.length === 0;
}

function matchesAll({ path = {}, ...conditions }: Match): boolean {
  const { type = 'PathPrefix', value = '/' } = path;
  const isEmpty = (one: unknown) => Array.isArray(one) && one.length === 0;
  return type === 'PathPrefix' && value === '/' && Object.values(conditions).every(isEmpty);
}

function* evaluateStreams(route: Route, of: Served): Steps<Finding | undefined> {
  const streams = of.routing.sockets.flatMap((socket) => streamsOf(route, socket));
  if (streams.length === 0) return lostTo(of, 'its listener', undefined);
  const { sockets, uses } = pathOfStreams(streams);
  return gravest([
    yield* evaluateUses(of, uses),
    route.kind === 'UDPRoute' ? undefined : yield* evaluateProxyPolicies(of, uses),
    ...streams.map(({ socket, host }) => evaluateHandshake(of, socket, host)),
    evaluateIngressService(of, sockets),
  ]);
}

function pathOfStreams(streams: readonly Stream[]): Path {
  const uses = streams.flatMap(({ socket, targets }) =>
    targets.flatMap(({ backend, weight }) =>
      backend && weight > 0 ? { backend, place: `port ${socket.port}` } : [],
    ),
  );
  return { sockets: streams.map(({ socket }) => socket), uses };
}

/**
 * Returns the route's streams on a socket. TCP and UDP sockets do not name their route, so it is
 * recognized by its backends.
 */
function streamsOf(route: Route, socket: Socket): Stream[] {
  if (socket.protocol === 'HTTP') return [];
  if (socket.protocol === 'TLS') {
    return socket.serverNames.flatMap((one) =>
      one.mode !== 'https' && one.source === sourceOf(route)
        ? { socket, host: one.name, targets: one.targets }
        : [],
    );
  }
  const own = backendsOf(route);
  const isOwn = ({ backend }: Target) =>
    own.some(
      ({ namespace, name, port }) =>
        backend?.namespace === namespace && backend.service === name && backend.port === port,
    );
  const isTaken = route.kind === `${socket.protocol}Route` && socket.targets.some(isOwn);
  return isTaken ? [{ socket, host: '', targets: socket.targets }] : [];
}
