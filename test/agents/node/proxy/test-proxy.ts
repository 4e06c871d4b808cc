/** The proxy agent as tests and benchmarks drive it: on a node without a mesh. */

import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import type { NodeAgentDeps } from '../../../../agents/node/common/node-agent.ts';
import type { ProxyKernel } from '../../../../agents/node/proxy/ports.ts';
import {
  createProxyAgent,
  type ProxyDeps,
  type ProxyOptions,
} from '../../../../agents/node/proxy/proxy.ts';
import type { ClusterRanges } from '../../../../agents/node/proxy/ruleset.ts';
import type { ClusterAddresses } from '../../../../src/contracts/cluster-addresses.ts';

export type Surroundings = {
  readonly kernel: Pick<ProxyKernel, 'nftables'> & Partial<ProxyKernel>;
  /** Default: only the pod and Service CIDRs are reserved. */
  readonly cluster?: () => ClusterAddresses;
  /** Default: all nodes are reached. */
  readonly outOfReach?: () => ReadonlySet<string>;
  /** Default: the node serves no API. */
  readonly isApiFit?: () => boolean;
  /** Default: the built-in pod network. */
  readonly hasOwnCni?: boolean;
  /** The names of the nodes on a metered link. Default: none. */
  readonly metered?: readonly string[];
};

export type TestProxy = ReturnType<typeof testProxy>;

/** Its `start` resolves when the first ruleset is in place; `nodesChanged` reads `around` again. */
export function testProxy(deps: NodeAgentDeps, around: Surroundings, options: ProxyOptions) {
  const { nodesChanged, ...ports } = proxyPorts(around, options);
  const ruleHealth = new RuleHealth(deps.clock);
  const agent = createProxyAgent({ ...deps, ...ports, ruleHealth }, options);
  return { ...agent, start: () => Promise.all([agent.start(), agent.verify()]), nodesChanged };
}

/** Completes the kernel, and stands in for the members. */
export function proxyPorts(around: Surroundings, { clusterCidrs, serviceCidrs }: ClusterRanges) {
  const ranges = [
    ...serviceCidrs.map((cidr) => ({ cidr, of: 'Services' })),
    ...clusterCidrs.map((cidr) => ({ cidr, of: 'pods' })),
  ];
  const rangesOnly = { nodes: [], ranges };
  const listeners = new Set<() => void>();
  const follow = (listener: () => void) => {
    listeners.add(listener);
    listener();
    return () => listeners.delete(listener);
  };
  const { isApiFit } = around;
  const members: ProxyDeps['members'] = {
    get: () => undefined,
    isMetered: (name) => around.metered?.includes(name) ?? false,
    addresses: around.cluster ?? (() => rangesOnly),
    follow,
    ownApi: isApiFit && { isCurrent: isApiFit, isFit: isApiFit, follow },
    followOutOfReach: (changed) => follow(() => around.outOfReach && changed(around.outOfReach())),
  };
  const kernel: ProxyKernel = {
    flows: { deleteStaleUdp: async () => 0 },
    localAddresses: () => new Set(),
    hasSctp: () => true,
    routeLocalhost: async () => {},
    keepHalfClosed: async () => {},
    resetConnections: async () => 0,
    answers: async () => true,
    guardApi: () => ({ beat() {}, dismiss() {}, ended: new Promise(() => {}) }),
    ...around.kernel,
  };
  const nodesChanged = (): void => {
    for (const listener of listeners) listener();
  };
  return { kernel, members, nodesChanged, hasOwnCni: async () => around.hasOwnCni ?? false };
}
