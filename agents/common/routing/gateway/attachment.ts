/** Attaches routes to the listeners that they name and that admit them, and sets their statuses. */

import { keyOf } from '../../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { HostPattern } from '../model.ts';
import type { Policies } from './backend-tls.ts';
import { Backends } from './backends.ts';
import {
  type Entry,
  holds,
  itemsOf,
  mergeEntries,
  Problem,
  raised,
  type Stored,
} from './conditions.ts';
import { type Gateway, keyOfParent, type Parent, parentKeyOf, parentsOf } from './gateways.ts';
import { hostname, intersect, patternOf } from './hostnames.ts';
import { type Listener, whyInvalid } from './listeners.ts';
import type { Objects } from './objects.ts';
import { ROUTE_KINDS, type Route, type RouteKind } from './route.ts';
import { translateRules } from './rules.ts';
import {
  anything,
  listOf,
  oneOf,
  portNumber,
  REFERENCE_FIELDS,
  read,
  type Shaped,
  struct,
  text,
} from './shapes.ts';
import { type Binding, withoutForeignNames } from './uses.ts';

/** A parent, and the number of rules that its Gateway may still get. */
type Site = {
  readonly parent: Parent;
  readonly gateway: Gateway;
  readonly room: { rules: number };
};
export type ParentRef = Shaped<typeof PARENT_REF>;
type Candidate = {
  readonly route: Route;
  readonly namespace: string;
  readonly patterns: readonly HostPattern[];
};

/** A route with the listeners that it selects, before it is known who owns their names. */
export type ReadRoute = {
  readonly kind: RouteKind;
  readonly object: Stored;
  readonly route: Route;
  readonly dropped: readonly Problem[];
  /** Set if no rule can be read. */
  readonly unfit: Problem | undefined;
  readonly backends: Backends;
  /** One for each entry of `spec.parentRefs` whose parent this controller manages. */
  readonly references: readonly Reference[];
};
type Reference = {
  readonly ref: ParentRef;
  readonly site: Site;
  readonly selected: readonly Binding[] | Problem;
};

/**
 * Rules are counted as matches times hostnames times listeners, plus the copies of wildcard
 * hostnames' rules that each narrower host gets.
 */
export const RULES_PER_GATEWAY_MAX = 100_000;
const PARENTS_MAX = 32;
const PARENT_REF = struct(
  { name: text },
  { ...REFERENCE_FIELDS, sectionName: text, port: portNumber },
);
const ROUTE = struct(
  { parentRefs: listOf(PARENT_REF, PARENTS_MAX) },
  {
    hostnames: listOf(hostname, 1024),
    rules: listOf(anything, 64),
    useDefaultGateways: oneOf('None'),
  },
);
const TOO_MANY_RULES = new Problem(
  'TooManyRules',
  `The Gateway would have more than ${RULES_PER_GATEWAY_MAX} rules: matches times hostnames times listeners. Name a sectionName, or use another Gateway.`,
);
const UNSERVED = 'No listener that admits the route is valid: see the status of the parent.';

/** The routes that name our parents, the oldest first. Sets the statuses of the others. */
export function* readRoutes(
  objects: Objects,
  gateways: readonly Gateway[],
  policies: Policies,
): Steps<ReadRoute[]> {
  const sites = new Map<string, Site>();
  for (const gateway of gateways) {
    const room = { rules: RULES_PER_GATEWAY_MAX };
    for (const parent of parentsOf(gateway))
      sites.set(keyOfParent(parent), { parent, gateway, room });
  }
  const routes: ReadRoute[] = [];
  for (const { kind, object } of yield* objects.oldestFirst(...ROUTE_KINDS)) {
    const { namespace = '' } = object.metadata;
    const named = namedSites(object, sites);
    const backends = new Backends(objects, policies, { kind, namespace });
    const found = named.size > 0 ? yield* readRoute({ kind, object }, named, backends) : [];
    if (Array.isArray(found))
      objects.setStatus(kind, object, mergeEntries(object, 'parents', found));
    else routes.push(found);
    yield;
  }
  return routes;
}

/**
 * Adds the routes to the listeners' tables and sets their statuses. `routes` must be sorted oldest
 * first, so that an older route never loses its place to a newer one.
 */
export function* attachRoutes(objects: Objects, routes: readonly ReadRoute[]): Steps<void> {
  for (const one of routes) {
    const entries = yield* attachRoute(objects, one);
    objects.setStatus(one.kind, one.object, mergeEntries(one.object, 'parents', entries));
    yield;
  }
}

/** By their index in `spec.parentRefs`: the parents that are ours. */
function namedSites(route: Stored, sites: ReadonlyMap<string, Site>): Map<number, Site> {
  const named = new Map<number, Site>();
  for (const [index, ref] of itemsOf(route.spec, 'parentRefs').slice(0, PARENTS_MAX).entries()) {
    const site = sites.get(parentKeyOf(route, ref));
    if (site !== undefined) named.set(index, site);
  }
  return named;
}

/** Reads one route. If its spec is invalid, returns the entries for its status instead. */
function* readRoute(
  { kind, object }: { readonly kind: RouteKind; readonly object: Stored },
  named: ReadonlyMap<number, Site>,
  backends: Backends,
): Steps<ReadRoute | Entry[]> {
  const spec = read(ROUTE, object.spec, 'spec');
  if (spec instanceof Problem) {
    const refs = itemsOf(object.spec, 'parentRefs').filter((_, index) => named.has(index));
    return refs.map((ref) => ({ ref, conditions: [holds('Accepted', spec)] }));
  }
  const { hostnames = [], rules = kind === 'HTTPRoute' ? [{}] : [] } = spec;
  const source = `${kind}/${keyOf(object)}`;
  const { route, dropped } = yield* translateRules(rules, { kind, source, backends });
  const unfit = dropped.length === rules.length ? dropped[0] : undefined;
  const candidate: Candidate = {
    route,
    namespace: object.metadata.namespace ?? '',
    patterns: hostnames.length > 0 ? hostnames.map(patternOf) : [''],
  };
  const references: Reference[] = [];
  for (const [index, ref] of spec.parentRefs.entries()) {
    const site = named.get(index);
    if (site !== undefined)
      references.push({ ref, site, selected: yield* selectListeners(candidate, ref, site.parent) });
  }
  return { kind, object, route, dropped, unfit, backends, references };
}

function* attachRoute({ owners }: Objects, read: ReadRoute): Steps<Entry[]> {
  const { route, dropped, unfit, backends } = read;
  /** Several references may select the same listener, which must get the route only once. */
  const bound = new Set<Listener>();
  const entries: Entry[] = [];
  for (const { ref, site, selected: bindings } of read.references) {
    const selected =
      bindings instanceof Problem
        ? bindings
        : yield* withoutForeignNames(owners, read, { gateway: site.gateway, bindings });
    const unbound =
      selected instanceof Problem ? selected : yield* bind({ route, bound }, selected, site);
    const refused = unbound ?? unfit;
    const listeners =
      refused || selected instanceof Problem ? [] : selected.map((one) => one.listener);
    if (listeners.some(({ mode }) => mode !== 'passthrough'))
      for (const { ancestors } of backends.policies) ancestors.add(site.gateway.object);
    const isServed = !site.parent.refused && listeners.some((listener) => !whyInvalid(listener));
    const conditions = [
      holds('Accepted', refused, isServed ? '' : UNSERVED),
      holds('ResolvedRefs', backends.unresolved),
      ...raised('PartiallyInvalid', refused ? undefined : describeDropped(dropped)),
    ];
    entries.push({ ref, conditions });
  }
  if (!unfit) for (const listener of bound) listener.attachedRoutes++;
  return entries;
}

function* selectListeners(
  { route: { kind }, namespace, patterns }: Candidate,
  { sectionName, port }: ParentRef,
  parent: Parent,
): Steps<Binding[] | Problem> {
  const named = parent.listeners.filter(
    (one) => (sectionName ?? one.name) === one.name && (port ?? one.port) === one.port,
  );
  if (named.length === 0) {
    const why = parent.refused ? 'is not accepted' : 'has no listener of this sectionName and port';
    return new Problem('NoMatchingParent', `The ${parent.kind} ${why}.`);
  }
  const admitting = named.filter(({ kinds, admits }) => kinds.includes(kind) && admits(namespace));
  if (admitting.length === 0) {
    const message = `No listener admits a ${kind} of namespace ${namespace}: see protocol and allowedRoutes of the ${parent.kind}'s listeners.`;
    return new Problem('NotAllowedByListeners', message);
  }
  const bindings: Binding[] = [];
  for (const listener of admitting) {
    const shared = new Set<HostPattern>();
    for (const pattern of patterns) {
      const both = intersect(pattern, listener.pattern);
      if (both !== undefined) shared.add(both);
      if (endsStep()) yield;
    }
    if (shared.size > 0) bindings.push({ listener, patterns: [...shared] });
  }
  if (bindings.length > 0) return bindings;
  const message =
    'None of spec.hostnames matches the hostname of a listener that admits the route.';
  return new Problem('NoMatchingListenerHostname', message);
}

/** Enters the route into the tables of all these listeners, or of none. */
function* bind(
  { route, bound }: { readonly route: Route; readonly bound: Set<Listener> },
  bindings: readonly Binding[],
  { room }: Site,
): Steps<Problem | undefined> {
  const fresh = bindings.filter(({ listener }) => !bound.has(listener));
  const size = Math.max(route.rules.length, 1);
  let estimate = 0;
  for (const { listener, patterns } of fresh) {
    for (const pattern of patterns) {
      const [holder = route] = listener.table.routesAt(pattern);
      if (holder.kind !== route.kind) {
        const message = `An older ${holder.kind} has the same hostname on listener ${listener.name}. Give each kind its own hostname.`;
        return new Problem('HostnameConflict', message);
      }
      estimate += listener.table.costOf(pattern, size);
      if (endsStep()) yield;
    }
  }
  if (estimate > room.rules) return TOO_MANY_RULES;
  for (const { listener, patterns } of fresh) {
    bound.add(listener);
    for (const pattern of patterns) {
      // The cost exceeds the estimate above if the route's own hostnames cover each other.
      room.rules -= listener.table.costOf(pattern, size);
      listener.table.add(pattern, route, size);
      if (endsStep()) yield;
    }
  }
  return undefined;
}

/** The Gateway API specification requires the message to begin with "Dropped Rule". */
function describeDropped(dropped: readonly Problem[]): Problem | undefined {
  const messages = dropped.map(({ message }) => message).join(' ');
  return dropped.length > 0
    ? new Problem('UnsupportedValue', `Dropped Rule: ${messages}`)
    : undefined;
}
