/** Explains to the users of an ingress Service why their ports do not answer. Pure. */

import { formatKey } from '../../../src/client/keys.ts';
import type { Service } from '../../common/kinds.ts';
import { balancerCondition, portKey } from '../../common/load-balancers.ts';
import { PROXY_PORTS } from '../../common/routing/ingress-services.ts';
import type { Warning } from '../../common/routing/translation.ts';
import type { ProxyNode } from '../common/proxies.ts';
import type { Plan, PlannedPort } from './plan.ts';

type Problem = Omit<Warning, 'object'>;

const NO_PROXY_PORT: Problem = {
  reason: 'NoProxyPort',
  message: `All Gateways together can have ${PROXY_PORTS.last - PROXY_PORTS.first - 1} TCP ports, and none is free. Remove listeners or Gateways.`,
};

/**
 * One warning for each Ingress or Gateway and each problem of one of its ports. `nodes` are the
 * nodes selected for the ingress Service.
 */
export function diagnose(
  plan: Plan,
  service: Service | undefined,
  nodes: readonly ProxyNode[],
): Warning[] {
  const problems = [
    ...plan.unallocated.map((port) => ({ port, problem: NO_PROXY_PORT })),
    ...plan.ports.map((port) => ({
      port: port.port,
      problem: whyNoNode(plan, port, nodes) ?? (service && whyNoAddress(plan, port, service)),
    })),
  ].filter(({ problem }) => problem !== undefined);
  return plan.users.flatMap(({ object, ports }) =>
    problems.flatMap(({ port, problem }) =>
      problem && ports.includes(port) ? [{ object, ...problem }] : [],
    ),
  );
}

/** The same warning for all users of an ingress Service that cannot be written. */
export function refusal({ ingressService, users }: Plan, why: string): Warning[] {
  const message = `Service ${formatKey(ingressService)} cannot be set up: ${why}`;
  return users.map(({ object }) => ({ object, reason: 'SyncEntranceFailed', message }));
}

function whyNoNode(
  { ingressService }: Plan,
  port: PlannedPort,
  nodes: readonly ProxyNode[],
): Problem | undefined {
  if (nodes.length === 0) {
    const labels = Object.entries(ingressService.nodeSelector ?? {}).map((pair) => pair.join('='));
    const labelled = labels.length === 0 ? '' : ` and has the labels ${labels.join()}`;
    const message = `No node is up, runs without --ingress off${labelled}. Workers count only if they are trusted, with release 0.5.0 and feature level 5.`;
    return { reason: 'NoNodes', message };
  }
  if (port.protocol === 'UDP') return undefined;
  if (nodes.some(({ ports }) => ports.includes(port.proxyPort))) return undefined;
  const message = `No selected node runs the proxy for this object. ${whyNoProxy(nodes)}`;
  return { reason: 'NoProxy', message };
}

/** One working node is enough, so describe the node that is closest to serving. */
function whyNoProxy(nodes: readonly ProxyNode[]): string {
  if (nodes.some(({ ports }) => ports.length > 0))
    return 'HAProxy runs but does not listen on its port yet. If this lasts, `kubectl get events -A` shows why (NotServed or IngressProxyFailed).';
  if (nodes.some(({ failure }) => failure === undefined))
    return 'HAProxy is still starting. If this lasts, `kubectl get events -A` shows why (NotServed or IngressProxyFailed).';
  if (nodes.some(({ failure }) => failure === 'not-installed'))
    return 'Install the package haproxy on the nodes; `kubectl describe nodes` shows which lack it.';
  return 'HAProxy fails to start; `kubectl describe nodes` shows why.';
}

function whyNoAddress(
  { ingressService }: Plan,
  port: PlannedPort,
  service: Service,
): Problem | undefined {
  const ingress = service.status?.loadBalancer?.ingress ?? [];
  const key = portKey(port);
  if (ingress.some(({ ports }) => ports?.some((one) => portKey(one) === key) ?? true))
    return undefined;
  const why =
    balancerCondition(service)?.message ??
    'No load balancer has assigned one. Run the nodes without --load-balancer off, or install another.';
  const message = `Port ${key} of Service ${formatKey(ingressService)} has no address. ${why}`;
  return { reason: 'NoAddress', message };
}
