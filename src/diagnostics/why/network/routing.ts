/** The translation that the proxies get, indexed by the objects from which it was made. */

import {
  type ProxyNode,
  proxyNodesOf,
  selectNodes,
} from '../../../../agents/cluster/common/proxies.ts';
import { diagnose } from '../../../../agents/cluster/ingress/diagnose.ts';
import { type Plan, planIngressServices } from '../../../../agents/cluster/ingress/plan.ts';
import { withCaches } from '../../../../agents/common/routing/cache.ts';
import type {
  HostPattern,
  PathMatch,
  Rule,
  Socket,
} from '../../../../agents/common/routing/model.ts';
import { PORTS_RECORD } from '../../../../agents/common/routing/proxy-ports.ts';
import { translateAll } from '../../../../agents/common/routing/translate.ts';
import type {
  RoutingView,
  Translation,
  Warning,
} from '../../../../agents/common/routing/translation.ts';
import { keyOf, parseKey } from '../../../client/keys.ts';
import { appendTo } from '../../../lib/append-to.ts';
import { collect, endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { World } from '../common/explainer.ts';

/** A rule at one host of one socket. */
export type PlacedRule = {
  readonly socket: Socket;
  readonly host: HostPattern;
  readonly rule: Rule;
  /** The source of an earlier rule that takes all of its requests. */
  readonly hiddenBy: string | undefined;
};

/** What the translation has made of one object. */
export type Share = {
  /** The status that the object should have. Absent unless the built-in controller is in charge. */
  status?: object;
  readonly rules: PlacedRule[];
  readonly warnings: Warning[];
  /** The sockets that it needs. */
  readonly sockets: Set<Socket>;
};

export type Routing = {
  readonly sockets: readonly Socket[];
  shareOf(object: KubeObject): Share;
  /** The rules of all sources at a host, in every socket. */
  rulesAt(host: HostPattern): readonly PlacedRule[];
  /** Why no client reaches a socket: it lacks a node, a proxy or an address. */
  faultOf(socket: Socket, user: KubeObject): Warning | undefined;
};

const ROUTINGS = new WeakMap<World, Routing>();

/**
 * Runs the translation once for each question. It ignores the user's permissions, so callers must
 * choose what to show.
 */
export function* routingOf(world: World): Steps<Routing> {
  const routing = ROUTINGS.get(world) ?? (yield* readRouting(world));
  ROUTINGS.set(world, routing);
  return routing;
}

/** As `Rule.source`. */
export const sourceOf = (object: KubeObject): string => `${object.kind}/${keyOf(object)}`;

/** Equal for rules that match the same requests of a host. */
export function matchKeyOf({ path, conditions }: Pick<Rule, 'path' | 'conditions'>): string {
  return `${path.type} ${path.value} ${conditions.length > 0 ? JSON.stringify(conditions) : ''}`;
}

function* readRouting({ client }: World): Steps<Routing> {
  const view: RoutingView = {
    get: (kind, key) => client.informer(kind).get(key),
    list: (kind) => client.informer(kind).scan(),
  };
  const translation = yield* withCaches(translateAll(view));
  const plans = planIngressServices(translation, view.get('ConfigMap', PORTS_RECORD));
  const nodes = proxyNodesOf(yield* collect(view.list('Node')));
  const { shares, hosts } = yield* indexTranslation(translation, plans);
  return {
    sockets: translation.sockets,
    shareOf: (object) => shares.get(sourceOf(object)) ?? emptyShare(),
    rulesAt: (host) => hosts.get(host) ?? [],
    faultOf: (socket, user) => faultOf(socket, user, { view, plans, nodes }),
  };
}

function* indexTranslation(
  { sockets, statuses, warnings }: Translation,
  plans: ReadonlyMap<string, Plan>,
) {
  const shares = new Map<string, Share>();
  const hosts = new Map<HostPattern, PlacedRule[]>();
  const shareOf = (source: string): Share => {
    const share = shares.get(source) ?? emptyShare();
    shares.set(source, share);
    return share;
  };
  for (const { object, status } of statuses) shareOf(sourceOf(object)).status = status;
  for (const warning of warnings) shareOf(sourceOf(warning.object)).warnings.push(warning);
  for (const socket of sockets) {
    for (const { object, ports } of plans.get(socket.ingressService)?.users ?? []) {
      if (ports.includes(socket.port)) shareOf(sourceOf(object)).sockets.add(socket);
      if (endsStep()) yield;
    }
    for (const placed of placeRules(socket)) {
      const share = shareOf(placed.rule.source);
      share.rules.push(placed);
      share.sockets.add(socket);
      appendTo(hosts, placed.host, placed);
      if (endsStep()) yield;
    }
  }
  return { shares, hosts };
}

function* placeRules(socket: Socket): Iterable<PlacedRule> {
  for (const { name: host, rules } of 'hosts' in socket ? socket.hosts : []) {
    const holders = new Map<string, string>();
    for (const rule of rules) {
      const hiddenBy = widerPaths(rule.path)
        .flatMap((path) => [[], rule.conditions].map((conditions) => ({ path, conditions })))
        .map((match) => holders.get(matchKeyOf(match)))
        .find((source) => source !== undefined && source !== rule.source);
      if (!holders.has(matchKeyOf(rule))) holders.set(matchKeyOf(rule), rule.source);
      yield { socket, host, rule, hiddenBy };
    }
  }
}

/** The path itself, and the prefixes that match all that it does. */
function widerPaths(path: PathMatch): PathMatch[] {
  const segments = path.type === 'regex' ? [] : path.value.split('/').slice(1);
  // `/a` by characters also matches `/ab`, which the prefix `/a` does not.
  if (path.type === 'begins') segments.pop();
  const wider: PathMatch[] = [path, { type: 'prefix', value: '/' }];
  let value = '';
  for (const segment of segments) {
    value += `/${segment}`;
    wider.push({ type: 'prefix', value });
  }
  return wider;
}

function faultOf(
  { ingressService, port }: Socket,
  object: KubeObject,
  known: { view: RoutingView; plans: ReadonlyMap<string, Plan>; nodes: readonly ProxyNode[] },
): Warning | undefined {
  const plan = known.plans.get(ingressService);
  if (plan === undefined) return undefined;
  const service = known.view.get('Service', parseKey(ingressService));
  const users = [{ object, ports: [port] }];
  return diagnose({ ...plan, users }, service, selectNodes(known.nodes, plan.ingressService))[0];
}

function emptyShare(): Share {
  return { rules: [], warnings: [], sockets: new Set() };
}
