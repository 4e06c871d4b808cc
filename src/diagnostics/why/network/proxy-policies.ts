/** Finds NetworkPolicies that admit other clients to a backend, but not the nodes' proxies. */

import { targetPortOf } from '../../../../agents/cluster/common/endpoint-pods.ts';
import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { proxyNodeOf } from '../../../../agents/cluster/common/proxies.ts';
import { SHARED_INGRESS_SERVICE } from '../../../../agents/common/routing/ingress-services.ts';
import type { Backend } from '../../../../agents/common/routing/model.ts';
import { nodeAliases, podEndpoint } from '../../../../agents/node/policy/endpoint.ts';
import {
  CONTROLLER_NAMESPACES,
  proxyUidOf,
  selectsProxy,
} from '../../../../agents/node/policy/ingress-proxy.ts';
import { type Policy, parsePolicy } from '../../../../agents/node/policy/policy.ts';
import { decideConnection } from '../../../../agents/node/policy/verdict.ts';
import { parseKey } from '../../../client/keys.ts';
import { endsStep, type Steps } from '../../../lib/event-loop/time-budget.ts';
import { familyOf, ofFamily } from '../../../lib/ip.ts';
import { patching } from '../common/commands.ts';
import type { Finding } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { lookUp, mayReadAll, oncePerWorld } from '../common/lookups.ts';
import { listOf, refTo } from '../common/refs.ts';
import { groupPods } from '../common/selected-pods.ts';
import { selectionOf } from './endpoints.ts';
import type { Served, Use } from './served.ts';

/** The proxy of `node` may not connect to `port` of the pods. */
type Denial = {
  readonly node: string;
  readonly port: number;
  readonly policies: readonly string[];
  /** The proxy's address, if only an `ipBlock` can admit it. */
  readonly cidr?: string;
};

type Policies = {
  readonly asWritten: Policy[];
  /**
   * The policies as they apply to the proxy's marked packets: a rule that selects the proxy admits
   * every address.
   */
  readonly forMarked: Policy[];
};

const parsedPolicies = oncePerWorld(() => new Map<string, Policies>());

const PROXY_PEER = {
  namespaceSelector: {
    matchLabels: { 'kubernetes.io/metadata.name': SHARED_INGRESS_SERVICE.namespace },
  },
  podSelector: { matchLabels: { 'app.kubernetes.io/name': SHARED_INGRESS_SERVICE.name } },
};

/** The finding of the first backend that some node's proxy cannot reach at all. */
export function* evaluateProxyPolicies(
  of: Served,
  uses: Iterable<Use>,
): Steps<Finding | undefined> {
  const checked = new Set<string>();
  for (const { backend, place } of uses) {
    const { namespace, service } = backend;
    if (endsStep()) yield;
    if (checked.has(`${namespace}/${service}:${backend.port}`)) continue;
    checked.add(`${namespace}/${service}:${backend.port}`);
    const denial = yield* findDenial(backend, of.world);
    if (denial === undefined) continue;
    const { node, port, policies, cidr } = denial;
    const policy = refTo('NetworkPolicy', namespace, parseKey(policies[0] ?? '').name);
    const value = { from: [cidr ? { ipBlock: { cidr } } : PROXY_PEER], ports: [{ port }] };
    const patch = [{ op: 'add', path: '/spec/ingress/-', value }];
    const hasRules = !!of.world.client.informer('NetworkPolicy').get(policy)?.spec?.ingress?.length;
    const change = hasRules
      ? patching(policy, patch, 'json')
      : patching(policy, { spec: { ingress: [value] } });
    const where = of.world.mayRead(refTo('Node', undefined, node)) ? ` of node ${node}` : '';
    const text = cidr
      ? "No selector matches the ingress proxy of a node with --network-policy false or an older release. Admit the proxy by its address, which also admits the clients of that node's node ports"
      : 'Admit the proxy';
    return {
      severity: 'error',
      reason: 'BlockedByPolicy',
      cause: `${of.title} cannot serve ${place}: NetworkPolicy ${listOf(policies)} does not admit the proxy${where} to the pods of Service ${namespace}/${service} on port ${port}`,
      remedies: [{ text, ...change }],
      culprit: policy,
    };
  }
  return undefined;
}

function* findDenial(
  { namespace, service: name, port }: Backend,
  world: World,
): Steps<Denial | undefined> {
  if (!mayReadAll(world, 'NetworkPolicy', namespace) || !mayReadAll(world, 'Pod', namespace))
    return undefined;
  const { asWritten, forMarked } = yield* policiesOf(namespace, world);
  const service = asWritten.length > 0 ? lookUp(world, 'Service', { namespace, name }) : 'missing';
  if (typeof service === 'string' || !service.spec.selector) return undefined;
  const used = service.spec.ports?.find((one) => one.port === port && one.protocol === 'TCP');
  const { ready } = yield* groupPods(world, selectionOf(service), { ready: isPodReady });
  for (const node of used ? world.client.informer('Node').scan() : []) {
    yield;
    const { isUp, addresses = [], name: nodeName = '' } = proxyNodeOf(node) ?? {};
    // A node always reaches its own pods.
    if (!isUp || addresses.length === 0 || ready.nodes.has(nodeName)) continue;
    const isMarked = proxyUidOf(node) !== undefined;
    const denials = ready.sample.map((pod) => {
      const endpoint = podEndpoint(pod);
      const [ip = ''] = endpoint.ips;
      const from = { ip: ofFamily(addresses, familyOf(ip)) ?? '' };
      const target = (used && targetPortOf(pod, used)) ?? port;
      const connection = { from, to: { ip, endpoint }, protocol: 'TCP', port: target };
      const verdict = decideConnection(connection, 'ingress', {
        policies: isMarked ? forMarked : asWritten,
        aliases: nodeAliases(node),
      });
      if (verdict.kind !== 'denied') return undefined;
      const cidr = !isMarked && from.ip && `${from.ip}/${from.ip.includes(':') ? 128 : 32}`;
      return { node: nodeName, port: target, policies: verdict.policies, ...(cidr && { cidr }) };
    });
    if (denials[0] && denials.every(Boolean)) return denials[0];
  }
  return undefined;
}

/** The policies of a namespace, whether or not the user may get them. */
export function* policiesOf(namespace: string, world: World): Steps<Policies> {
  const known = parsedPolicies(world).get(namespace);
  if (known) return known;
  const policies: Policies = { asWritten: [], forMarked: [] };
  parsedPolicies(world).set(namespace, policies);
  const labels = new Map(
    [...CONTROLLER_NAMESPACES].map((name) => [
      name,
      world.client.informer('Namespace').get({ name })?.metadata.labels ?? {},
    ]),
  );
  for (const stored of world.client.informer('NetworkPolicy').scan(namespace)) {
    const policy = parsePolicy(stored);
    const ingress = policy.rules.ingress?.map((rule) =>
      rule.peers !== 'all' && selectsProxy(rule.peers.pods, labels)
        ? { ...rule, peers: 'all' as const }
        : rule,
    );
    policies.asWritten.push(policy);
    policies.forMarked.push({ ...policy, rules: { ...policy.rules, ingress } });
    yield;
  }
  return policies;
}
