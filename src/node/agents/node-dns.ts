/** The node's DNS resolver, and the name servers that its pods get. */

import { existsSync } from 'node:fs';
import { findProgram } from '../../../agents/node/common/daemon.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import type { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { DnsAgent } from '../../../agents/node/dns/dns-agent.ts';
import { removeRedirect } from '../../../agents/node/dns/redirect.ts';
import { StubRelay } from '../../../agents/node/dns/relay/stub-relay.ts';
import { UNBOUND, Unbound } from '../../../agents/node/dns/unbound.ts';
import { resolverAddresses } from '../../../agents/node/dns/unbound-config.ts';
import type { ClusterDns } from '../../../agents/node/pods/common/settings.ts';
import { createEventRecorder } from '../../client/events.ts';
import type { Client } from '../../client/types.ts';
import type { ClusterSettings } from '../../data-directory/data-dir.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { StopList } from '../stop-list.ts';

export type NodeDnsComponents = {
  readonly client: Client;
  readonly cluster: ClusterSettings;
  readonly ruleHealth: RuleHealth;
  readonly clock: Clock;
  readonly log: Logger;
  readonly stops: StopList;
};

export type NodeDns = {
  readonly clusterDns: ClusterDns;
  /** Why the resolver is missing or outdated. */
  problem(): string | undefined;
};

/** Starts the DNS agent; with --cluster-dns it removes the resolver of an earlier start instead. */
export async function startNodeDns(
  components: NodeDnsComponents,
  config: NodeConfig,
): Promise<NodeDns> {
  const { cluster, ruleHealth, clock, stops } = components;
  const { nodeName, clusterDomain: domain } = config;
  const unbound = new Unbound(clock);
  if (config.clusterDns !== 'node') {
    if (existsSync(unbound.directory)) await removeNodeDns();
    const servers = config.clusterDns;
    const missing = () =>
      servers.length > 0 ? undefined : 'the node runs with --cluster-dns none';
    return { clusterDns: { servers, domain, missing }, problem: () => undefined };
  }
  const log = components.log.child({ agent: 'dns' });
  const client = components.client
    .as(`system:node:${nodeName}`, ['system:nodes', 'system:authenticated'])
    .named('skein-dns');
  const events = createEventRecorder({
    client,
    clock,
    logger: log,
    component: 'skein-dns',
    host: nodeName,
  });
  const { clusterCidrs } = cidrsOf(cluster);
  const relay = new StubRelay(clock);
  const agent = new DnsAgent(
    { client, unbound, relay, nftables: openNftables(), ruleHealth, events, clock, log },
    { nodeName, domain, clusterCidrs, resolvConfPath: config.resolvConf },
  );
  stops.add('dns', () => agent.stop().finally(() => events.stop()));
  agent.start();
  // One server: musl would send every query to both addresses of the same resolver.
  const servers = resolverAddresses(clusterCidrs).slice(0, 1);
  const clusterDns = { servers, domain, missing: missingProgram, isDown: () => agent.isDown() };
  return { clusterDns, problem: () => agent.problem };
}

/** Stops the resolver and removes its files, rules and addresses. Idempotent. */
export async function removeNodeDns(): Promise<void> {
  await new Unbound(systemClock).remove();
  await new StubRelay(systemClock).remove();
  await removeRedirect(openNftables());
}

function missingProgram(): string | undefined {
  try {
    findProgram(UNBOUND);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
