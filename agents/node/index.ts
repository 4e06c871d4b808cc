/** The registry of node agents. Each runs on every node. Only this file connects them. */

import type { Registry } from '../../src/lib/metrics.ts';
import {
  type AnnouncedAddresses,
  type AnnouncerOptions,
  createAnnouncerAgent,
} from './announcer/announcer-agent.ts';
import type { Members } from './common/members.ts';
import type { RuleHealth } from './common/nftables/rule-health.ts';
import type { NodeAgent, NodeAgentDeps } from './common/node-agent.ts';
import { clusterDnsOf, createDnsAgent, type DnsOptions } from './dns/dns-agent.ts';
import { createIngressAgent, type IngressOptions } from './ingress/ingress-agent.ts';
import { createManifestsAgent } from './manifests/manifests-agent.ts';
import type { ObjectApi } from './manifests/object-api.ts';
import type { ClusterDns } from './pods/common/settings.ts';
import { createVolumesAgent } from './volumes/local-provisioner.ts';

export type NodeAgentsDeps = NodeAgentDeps & {
  readonly members: Members;
  readonly ruleHealth: RuleHealth;
  readonly metrics: Pick<Registry, 'include'>;
  readonly objectApi: ObjectApi;
};

export type NodeAgentsOptions = {
  readonly announcer: AnnouncerOptions;
  readonly dns: DnsOptions;
  readonly ingress: IngressOptions;
  readonly manifestsDir: string;
  /** The parent directory of local volumes. */
  readonly volumesDir: string;
};

export type NodeAgents = {
  /** In the order in which they start. They stop in reverse. */
  readonly agents: readonly NodeAgent[];
  /** By the name of a health check: why an agent's work is missing or outdated. */
  readonly problems: Readonly<Record<string, () => string | undefined>>;
  readonly clusterDns: ClusterDns;
  readonly addresses: AnnouncedAddresses;
};

/** Creates all node agents, and starts none. */
export function createNodeAgents(deps: NodeAgentsDeps, options: NodeAgentsOptions): NodeAgents {
  const { agent: announcer, addresses } = createAnnouncerAgent(deps, options.announcer);
  const dns = createDnsAgent(deps, options.dns);
  const ingress = createIngressAgent(deps, options.ingress);
  const volumes = createVolumesAgent(deps, options.volumesDir);
  const manifests = createManifestsAgent(deps, options.manifestsDir);
  return {
    agents: [announcer, dns, ingress, volumes, manifests],
    problems: {
      dns: () => dns.failure ?? dns.current?.problem(),
      ingress: () => ingress.failure ?? ingress.current?.problem(),
    },
    clusterDns: clusterDnsOf(dns, options.dns),
    addresses,
  };
}
