/** `skein why connection`: names the policy, Service or missing endpoint that decides. */

import { currentPodCidrs } from '../../../agents/common/pod-ranges.ts';
import {
  POLICY_NOT_ENFORCED,
  refusedRulesOf,
} from '../../../agents/node/common/rules-condition.ts';
import {
  nodeAliases,
  podEndpoint,
  RESOLVER,
  resolverAliases,
} from '../../../agents/node/policy/endpoint.ts';
import { type Direction, type Policy, parsePolicy } from '../../../agents/node/policy/policy.ts';
import {
  decideConnection,
  type Party,
  type VerdictInput,
} from '../../../agents/node/policy/verdict.ts';
import { failure } from '../../api/status.ts';
import { keyOf, parseKey } from '../../client/keys.ts';
import type { Client } from '../../client/types.ts';
import type { ConnectionAnswer } from '../../control/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { cidrContains, familyOf, nthAddress, ofFamily } from '../../lib/ip.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import { serviceCidrsOf } from '../../resources/networking/service-ranges.ts';
import type { ReadAccess } from '../types.ts';
import { lacksPodNetwork } from './cluster/node.ts';
import {
  type ClusterView,
  nodeIps,
  nodeOf,
  podIps,
  readAll,
  readClusterView,
} from './cluster-view.ts';
import { listOf, refTo } from './common/refs.ts';
import { findRoutes, type Route } from './route.ts';
import { type Address, resolveTarget } from './target.ts';

export type ConnectionSettings = {
  readonly clusterCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
  /** False if this node leaves policies to a CNI plugin. */
  readonly networkPolicy: boolean;
};

export type WhyComponents = ConnectionSettings &
  Pick<ReadAccess, 'mayList'> & {
    readonly client: Client;
    readonly clock: Clock;
  };

type Context = WhyComponents & VerdictInput & { readonly view: ClusterView; readonly source: Pod };
type TitledParty = Party & { readonly title: string };

/** An answer quotes these kinds of each namespace that the connection touches. */
const QUOTED_KINDS = ['Pod', 'Service', 'NetworkPolicy'] as const;

/**
 * Answers `{from: 'namespace/pod', to: 'db:5432'}`. A connection is allowed if it is to every
 * backend. Rejects with config-invalid if the question is malformed or names nothing, and with 403
 * if it touches a namespace that is hidden from the user.
 */
export async function explainConnection(
  components: WhyComponents,
  { from, to }: Readonly<Record<string, unknown>>,
): Promise<ConnectionAnswer> {
  if (typeof from !== 'string' || typeof to !== 'string') {
    throw new SkeinError('config-invalid', 'expected a pod in "from" and a target in "to"');
  }
  reveal(components, parseKey(from).namespace);
  const source = components.client.informer('Pod').get(parseKey(from));
  if (!source)
    throw new SkeinError(
      'config-invalid',
      `there is no pod ${from}; give it as <namespace>/<name>`,
    );
  const answer = await runYielding(explain(components, source, to), components.clock);
  if (components.networkPolicy) return answer;
  return {
    ...answer,
    reason: `${answer.reason} (if the CNI plugin enforces policies: --network-policy is false)`,
  };
}

function* explain(
  components: WhyComponents,
  source: Pod,
  target: string,
): Generator<void, ConnectionAnswer> {
  const { client, serviceCidrs } = components;
  const view = yield* readClusterView(client, (namespace) => reveal(components, namespace));
  const addresses = resolveTarget(view, source, target);
  if (podIps(view, source).length === 0)
    return refuse(`pod ${keyOf(source)} has no IP: it is ${source.status?.phase ?? 'Pending'}`);
  if ('refusal' in addresses) return refuse(addresses.refusal);
  const policies: Policy[] = [];
  for (const policy of yield* readAll(client, 'NetworkPolicy')) {
    policies.push(parsePolicy(policy));
    yield;
  }
  const aliases = [...view.nodes.flatMap(nodeAliases), ...resolverAliases(serviceCidrs)];
  const answers: ConnectionAnswer[] = [];
  for (const address of addresses) {
    const routes = findRoutes(view, source, address);
    if ('refusal' in routes) return refuse(routes.refusal);
    for (const route of routes) {
      answers.push(explainRoute({ ...components, view, source, policies, aliases }, route));
      yield;
    }
  }
  const allowed = answers.every((one) => one.allowed);
  const alike = answers.filter((one) => one.allowed === allowed);
  const share = answers.length > 1 ? ` (${alike.length} of ${answers.length} endpoints)` : '';
  return { allowed, reason: `${alike[0]?.reason}${share}` };
}

/**
 * Throws 403 unless the user may list the quoted kinds in the namespace. The message does not name
 * the namespace, since it may have been found from an IP address that the user gave.
 */
function reveal({ mayList }: WhyComponents, namespace: string | undefined): void {
  if (QUOTED_KINDS.every((kind) => mayList(refTo(kind, namespace, '')))) return;
  const needed = 'list pods, services and networkpolicies in the namespaces of both of its ends';
  throw failure(403, 'Forbidden', `to ask about a connection you must be allowed to ${needed}`);
}

const refuse = (reason: string): ConnectionAnswer => ({ allowed: false, reason });

function explainRoute(context: Context, route: Route): ConnectionAnswer {
  const { view, source } = context;
  const { dialled, destination, entry } = route;
  const vacancy = describeVacancy(context, destination.ip);
  const via = route.via ? ` through ${route.via}` : '';
  if (vacancy) return refuse(`${vacancy}${via}`);
  const receiver = view.podsByIp.get(destination.ip);
  if (receiver) view.reveal(receiver.metadata.namespace);
  const sender = partyAt(view, {
    ...dialled,
    ip: ofFamily(podIps(view, source), familyOf(dialled.ip)) ?? '',
  });
  const isTranslatedHere = entry === undefined || entry === nodeOf(view, source);
  const checks: [Direction, TitledParty, Address][] = [
    ['egress', sender, isTranslatedHere ? destination : dialled],
  ];
  const isSameNode = receiver?.spec.nodeName === source.spec.nodeName;
  const ends = receiver && !isSameNode ? [source, receiver] : [];
  const cutOff = ends.find((pod) => lacksPodNetwork(nodeOf(view, pod)))?.spec.nodeName;
  if (cutOff) return refuse(`node ${cutOff} has no pod network; see: skein why node/${cutOff}`);
  const reasons: string[] = [];
  if (source.spec.hostNetwork && isTranslatedHere && isSameNode)
    reasons.push('a node always reaches its own pods');
  else checks.push(['ingress', masqueradingNode(context, route) ?? sender, destination]);
  for (const [direction, from, address] of checks) {
    const to = partyAt(view, address);
    const verdict = decideConnection({ ...address, from, to }, direction, context);
    if (verdict.kind === 'allowed') {
      const pod = direction === 'egress' ? source : view.podsByIp.get(address.ip);
      if (pod && refusedRulesOf(nodeOf(view, pod))?.reason === POLICY_NOT_ENFORCED) {
        const node = pod.spec.nodeName;
        return refuse(
          `node ${node} cannot enforce NetworkPolicies and cuts off pod ${keyOf(pod)}, which they isolate; see: skein why node/${node}`,
        );
      }
      reasons.push(`NetworkPolicy ${verdict.policy} ${direction}[${verdict.rule}]`);
    }
    if (verdict.kind !== 'denied') continue;
    const names = listOf(verdict.policies);
    return refuse(
      `no ${direction} rule of NetworkPolicy ${names} allows ${describePath(from, to, address)}${via}`,
    );
  }
  const path = describePath(sender, partyAt(view, destination), destination);
  return {
    allowed: true,
    reason: `${path}${via}: ${reasons.join(' and ') || 'no NetworkPolicy applies'}`,
  };
}

const describePath = (from: TitledParty, to: TitledParty, { port, protocol }: Address): string =>
  `${from.title} to ${to.title} on ${port}/${protocol}`;

/** Describes an address of the cluster's CIDRs that nothing has. */
function describeVacancy(
  { client, view, clusterCidrs, serviceCidrs }: Context,
  ip: string,
): string | undefined {
  const ranges = serviceCidrsOf(serviceCidrs, client.informer('ServiceCIDR').list());
  if (ranges.some((cidr) => cidrContains(cidr, ip))) return `no Service has the address ${ip}`;
  const podCidrs = currentPodCidrs(client, clusterCidrs);
  const isVacant = !view.podsByIp.has(ip) && podCidrs.some((cidr) => cidrContains(cidr, ip));
  return isVacant ? `no pod has the address ${ip}` : undefined;
}

/** The node whose address the receiver's policies see, if they do not see the pod's. */
function masqueradingNode({ view, source }: Context, route: Route): TitledParty | undefined {
  const own = nodeOf(view, source);
  const { destination, entry = own, isMasqueraded } = route;
  const family = familyOf(destination.ip);
  const isForwarded = view.podsByIp.get(destination.ip)?.spec.nodeName !== entry?.metadata.name;
  if (isForwarded && (isMasqueraded || source.spec.hostNetwork)) {
    const podCidr = ofFamily(entry?.spec?.podCIDRs ?? [], family);
    return { ip: podCidr ? nthAddress(podCidr, 0) : '', title: `node ${entry?.metadata.name}` };
  }
  if (entry === own) return undefined;
  return { ip: ofFamily(nodeIps(own), family) ?? '', title: `node ${source.spec.nodeName}` };
}

function partyAt({ client, podsByIp, nodes }: ClusterView, { ip, port }: Address): TitledParty {
  const pod = podsByIp.get(ip);
  if (pod || (RESOLVER.ips.includes(ip) && RESOLVER.ports.some((one) => one.port === port))) {
    const endpoint = pod ? podEndpoint(pod) : RESOLVER;
    const namespaceLabels =
      client.informer('Namespace').get({ name: endpoint.namespace })?.metadata.labels ?? {};
    return {
      ip,
      endpoint,
      namespaceLabels,
      title: pod ? `pod ${keyOf(pod)}` : 'the resolver (kube-system, k8s-app=kube-dns)',
    };
  }
  const node = nodes.find((one) => nodeIps(one).includes(ip));
  return { ip, title: node ? `node ${node.metadata.name} (${ip})` : ip };
}
