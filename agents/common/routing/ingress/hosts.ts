/**
 * Merges the rules of all Ingresses by host and path. In a conflict the namespace that owns the
 * host wins, and then the oldest Ingress.
 */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { HTTPIngressPath, IngressBackend } from '../../kinds.ts';
import {
  asksForRegex,
  EVERY_PATH,
  isSolverPath,
  literalStartOf,
  matchesPath,
  PATH_CHARACTERS_MAX,
  type PlainMatch,
  plainMatchOf,
  whyNoPathRegex,
} from './paths.ts';
import { GETS_503, isRestricted, type ServedIngress } from './served-ingress.ts';
import { type IngressUses, isGuest, maySet, ROOT } from './uses.ts';

export type Route = {
  readonly owner: ServedIngress;
  /** As written; empty for a default backend. */
  readonly path: string;
  readonly match: PlainMatch;
  /**
   * Absent for a route that only answers 503, to keep its requests from falling through to another
   * route.
   */
  readonly backend?: IngressBackend;
  canary?: { readonly owner: ServedIngress; readonly backend: IngressBackend };
};

export type Refusal = {
  readonly owner: ServedIngress;
  readonly path: HTTPIngressPath;
  readonly why: string;
};

export type Host = {
  /** Empty for rules without a host. */
  readonly name: string;
  /** The oldest first. Guests (Ingresses outside the namespace that owns the host) come last. */
  readonly ingresses: Set<ServedIngress>;
  /** By the type and value of their match, the oldest first. */
  readonly routes: Map<string, Route>;
  /** For requests that no route matches. */
  fallback?: Route;
  /** The namespaces whose paths are regular expressions here. */
  readonly withRegex: Set<string>;
  /** The number of routes of each namespace. */
  readonly counts: Map<string, number>;
  /** The paths that are left out for want of consent. */
  readonly refused: Refusal[];
};

export type HostTable = {
  readonly hosts: Map<string, Host>;
  /** The paths of cert-manager's solvers by host. They do not make a host exist. */
  readonly challenges: Map<string, Route[]>;
};

type Merging = HostTable & {
  readonly uses: IngressUses;
  readonly refused: { readonly host: string; readonly refusal: Refusal }[];
  /**
   * KeptPaths that the ledger does not record as served. They are added last, so they get a path
   * only if no other Ingress has it.
   */
  readonly waiting: KeptPath[];
};

/**
 * A path that is served without its host owner's consent, because it was already shared before the
 * upgrade from release 0.3.0.
 */
type KeptPath = {
  readonly host: Host;
  readonly path: HTTPIngressPath;
  readonly owner: ServedIngress;
};

/** The most paths that one namespace may have on one host. */
export const HOST_PATHS_MAX = 5000;
/** A lower limit for regular expressions, since a request is tried against each in turn. */
const HOST_REGEX_PATHS_MAX = 500;
const HOST_CHALLENGES_MAX = 100;
const TAKES_UNKNOWN_HOSTS = 'answers unknown hosts';

/** Takes the Ingresses, the oldest first, and warns those that lose. */
export function* mergeHosts(
  ingresses: readonly ServedIngress[],
  uses: IngressUses,
): Steps<HostTable> {
  const table: Merging = {
    hosts: new Map(),
    challenges: new Map(),
    uses,
    refused: [],
    waiting: [],
  };
  const primaries = ingresses.filter(({ settings }) => !settings.canary);
  for (const asGuest of [false, true])
    for (const owner of primaries) yield* addRules(table, owner, asGuest);
  for (const kept of table.waiting) {
    addKeptPath(kept);
    yield;
  }
  if (table.hosts.get('')?.fallback === undefined) yield* takeUnknownHosts(table, primaries);
  for (const { host: name, refusal } of table.refused) {
    const host = table.hosts.get(name);
    host?.refused.push(refusal);
    if (host === undefined || !isRestricted(refusal.owner)) continue;
    closeWiderPaths(host, refusal);
    yield;
  }
  for (const canary of ingresses) if (canary.settings.canary) yield* addCanary(table, canary);
  return table;
}

/** For messages. */
export function describeHost(name: string): string {
  return name === '' ? 'any host' : `host ${name}`;
}

/**
 * False if the Ingress is on this host only because its default backend was picked for unknown
 * hosts (see `takeUnknownHosts`).
 */
export function hasRuleFor({ ingress: { spec } }: ServedIngress, { name }: Host): boolean {
  return name !== '' || !spec.rules?.length || spec.rules.some(({ host }) => !host);
}

/** The Ingress whose restrictions cover `owner`, and would be bypassed by its `ssl-passthrough`. */
export function bypassedBy(owner: ServedIngress, host: Host): ServedIngress | undefined {
  if (!owner.settings['ssl-passthrough']) return undefined;
  if (isRestricted(owner)) return owner;
  const [oldest] = host.ingresses;
  if (owner !== oldest || host.name === '') return undefined;
  const coversHost = ({ closes, settings }: ServedIngress) =>
    closes === 'host' ||
    ('auth-tls-secret' in settings && settings['auth-tls-verify-client'] !== 'off');
  return host.ingresses
    .values()
    .find((one) => one.namespace === owner.namespace && coversHost(one));
}

function* addRules(table: Merging, owner: ServedIngress, asGuest: boolean): Steps<void> {
  const { uses } = table;
  const { rules = [], defaultBackend } = owner.ingress.spec;
  const name = owner.settings['default-backend'];
  const fallback = defaultBackend ?? (name === undefined ? undefined : { service: { name } });
  if (rules.length === 0 && fallback && !asGuest && !uses.whyRefused(owner, { host: '' }))
    setFallback(hostOf(table, '', owner), owner, fallback);
  for (const { host = '', http } of rules) {
    if (endsStep()) yield;
    if (isGuest(owner, host) !== asGuest) continue;
    const paths = http?.paths ?? [];
    const others = paths.filter((path) => !isSolverPath(path));
    for (const path of paths.filter(isSolverPath)) addChallenge(table, host, { path, owner });
    if (paths.length > 0 && others.length === 0) continue;
    const isHostWide = host !== '' || fallback || owner.settings['app-root'];
    const ofHost = isHostWide ? uses.whyRefused(owner, { host }) : undefined;
    if (ofHost === undefined && (isHostWide || paths.length === 0)) hostOf(table, host, owner);
    if (ofHost === undefined && fallback && maySet(owner, host, 'the default backend'))
      setFallback(hostOf(table, host, owner), owner, fallback);
    for (const path of others) {
      const why = (host !== '' && ofHost) || uses.whyRefused(owner, { host, path });
      if (why !== undefined) table.refused.push({ host, refusal: { owner, path, why } });
      else if (uses.allows(owner, { host, path })) addPath(hostOf(table, host, owner), path, owner);
      else offerKeptPath(table, { host: hostOf(table, host, owner), path, owner });
      if (why || asksForRegex(path.path ?? '', owner) || endsStep()) yield;
    }
  }
}

/**
 * Adds a kept path now if the ledger records that its namespace served it, and queues it otherwise.
 * Age alone must not win, since an old Ingress may have been edited just now.
 */
function offerKeptPath({ waiting }: Merging, kept: KeptPath): void {
  const { owners, namespace } = kept.owner;
  if (owners.ledger.isAdopting || owners.ledger.had(namespace, servesFact(kept))) addKeptPath(kept);
  else waiting.push(kept);
}

function addKeptPath(kept: KeptPath): void {
  const { host, path, owner } = kept;
  addPath(host, path, owner);
  if (host.routes.get(keyOf(plainMatchOf(path, owner)))?.owner === owner)
    owner.owners.ledger.note(owner.namespace, servesFact(kept));
}

function servesFact({ host, path, owner }: KeptPath): string {
  return `serves ${describeHost(host.name)} ${keyOf(plainMatchOf(path, owner))}`;
}

/**
 * Picks a backend for unknown hosts when no Ingress is explicitly meant for them. The default
 * backend of any Ingress that may use the path `/` without a host qualifies. The ledger records the
 * choice, so it stays with that namespace.
 */
function* takeUnknownHosts(table: HostTable, primaries: readonly ServedIngress[]): Steps<void> {
  const willing: ServedIngress[] = [];
  for (const one of primaries.filter(({ ingress }) => ingress.spec.defaultBackend)) {
    if (one.owners.allows({ object: one.ingress, name: ROOT })) willing.push(one);
    yield;
  }
  const owner =
    willing.find(({ owners, namespace }) => owners.ledger.had(namespace, TAKES_UNKNOWN_HOSTS)) ??
    willing[0];
  const backend = owner?.ingress.spec.defaultBackend;
  if (owner === undefined || backend === undefined) return;
  owner.owners.ledger.note(owner.namespace, TAKES_UNKNOWN_HOSTS);
  setFallback(hostOf(table, '', owner), owner, backend);
}

/**
 * When a restricted path is refused, its requests could reach the same backend through a wider,
 * unrestricted path of the namespace. Makes those wider paths answer 503.
 */
function closeWiderPaths(host: Host, { owner, path: { path = '/' } }: Refusal): void {
  const close = (route: Route): Route => {
    if (route.owner.namespace !== owner.namespace || isRestricted(route.owner)) return route;
    const isWider = host.withRegex.has(owner.namespace)
      ? path.toLowerCase().startsWith(literalStartOf(route.path).toLowerCase())
      : matchesPath(route.match, path);
    if (!isWider) return route;
    const why = `would also serve the restricted path ${path.slice(0, 100)} of ${owner.source}, which is not served`;
    route.owner.warn(
      'NotShared',
      `path ${route.path || '/'} of ${describeHost(host.name)} ${why}; ${GETS_503}`,
    );
    return { owner: route.owner, path: route.path, match: route.match };
  };
  if (host.counts.has(owner.namespace))
    for (const [key, route] of host.routes) host.routes.set(key, close(route));
  if (host.fallback !== undefined) host.fallback = close(host.fallback);
}

function hostOf({ hosts }: HostTable, name: string, owner: ServedIngress): Host {
  const host = hosts.get(name) ?? {
    name,
    ingresses: new Set(),
    routes: new Map(),
    withRegex: new Set(),
    counts: new Map(),
    refused: [],
  };
  hosts.set(name, host);
  host.ingresses.add(owner);
  return host;
}

function addPath(host: Host, given: HTTPIngressPath, owner: ServedIngress): void {
  const path = given.path || '/';
  const warn = (reason: string, why: string) =>
    owner.warn(reason, `path ${path.slice(0, 100)} of ${describeHost(host.name)} ${why}`);
  const isRegex = asksForRegex(path, owner);
  const { namespace } = owner;
  const count = host.counts.get(namespace) ?? 0;
  const most = isRegex || host.withRegex.has(namespace) ? HOST_REGEX_PATHS_MAX : HOST_PATHS_MAX;
  const add = (route: Route): boolean => {
    const holder = host.routes.get(keyOf(route.match))?.owner;
    if (holder !== undefined) warn('Conflict', `is already served by ${holder.source}`);
    else if (count >= most) warn('TooLarge', `is left out: the host has ${most} paths`);
    else {
      host.routes.set(keyOf(route.match), route);
      host.counts.set(namespace, count + 1);
    }
    return host.routes.get(keyOf(route.match)) === route;
  };
  const isLong = path.length > PATH_CHARACTERS_MAX;
  const tooLong = isLong ? `is longer than ${PATH_CHARACTERS_MAX} characters` : undefined;
  const problem = tooLong ?? (isRegex ? whyNoPathRegex(path) : undefined);
  if (problem === undefined) {
    const isAdded = add({ owner, path, match: plainMatchOf(given, owner), backend: given.backend });
    if (isAdded && isRegex) host.withRegex.add(namespace);
  } else if (isRestricted(owner)) {
    // Answer 503 for the invalid path. If it were left out, its requests could reach the same
    // backend through an unrestricted path.
    const start = literalStartOf(path).slice(0, PATH_CHARACTERS_MAX);
    warn('InvalidPath', `${problem}; ${GETS_503} from ${start} on`);
    add({ owner, path: start, match: { type: 'begins', value: start } });
  } else warn('InvalidPath', `${problem}; it is left out`);
}

function setFallback(host: Host, owner: ServedIngress, backend: IngressBackend): void {
  host.fallback ??= { owner, path: '', match: EVERY_PATH, backend };
  const { owner: holder, backend: held } = host.fallback;
  if (holder.namespace === owner.namespace && JSON.stringify(held) === JSON.stringify(backend))
    return;
  owner.warn(
    'Conflict',
    `the default backend of ${describeHost(host.name)} is that of ${holder.source}`,
  );
}

/**
 * Adds the path of a cert-manager solver. Whoever answers a challenge gets a certificate for the
 * host, so the path needs the host owner's consent like any other.
 */
function addChallenge(
  { challenges, uses }: Merging,
  host: string,
  { path: given, owner }: { path: HTTPIngressPath; owner: ServedIngress },
): void {
  if (uses.whyRefused(owner, host === '' ? { host, path: given } : { host })) return;
  const { path = '', backend } = given;
  const routes = challenges.get(host) ?? [];
  challenges.set(host, routes);
  if (routes.length < HOST_CHALLENGES_MAX)
    routes.push({ owner, path, match: { type: 'exact', value: path }, backend });
  else owner.warn('TooLarge', `${describeHost(host)} has ${HOST_CHALLENGES_MAX} ACME challenges`);
}

function* addCanary(table: Merging, owner: ServedIngress): Steps<void> {
  const { rules = [], defaultBackend } = owner.ingress.spec;
  const attach = (route: Route | undefined, backend: IngressBackend, place: string) => {
    if (route === undefined)
      return owner.warn('NoPrimary', `no Ingress without canary serves ${place}`);
    const why = owner.owners.whyNotReferable(owner.ingress, route.owner.ingress);
    if (why !== undefined) return owner.warn('NotShared', `this canary gets no requests: ${why}`);
    if (isRestricted(owner) && !isRestricted(route.owner))
      owner.warn(
        'UnsupportedAnnotation',
        `a canary cannot restrict access: ${route.owner.source} decides that`,
      );
    route.canary ??= { owner, backend };
    const holder = route.canary.owner;
    if (holder !== owner)
      owner.warn('Conflict', `${place} already has the canary ${holder.source}`);
  };
  if (rules.length === 0 && defaultBackend)
    attach(table.hosts.get('')?.fallback, defaultBackend, 'the default backend');
  for (const { host = '', http } of rules) {
    for (const path of http?.paths ?? []) {
      const route = table.hosts.get(host)?.routes.get(keyOf(plainMatchOf(path, owner)));
      if (isSolverPath(path)) addChallenge(table, host, { path, owner });
      else attach(route, path.backend, `path ${path.path || '/'} of ${describeHost(host)}`);
      if (endsStep()) yield;
    }
  }
}

function keyOf({ type, value }: PlainMatch): string {
  return `${type} ${value}`;
}
