/** The DNS agent: runs the node's resolver, and says which name servers its pods get. */

import { existsSync } from 'node:fs';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { openNftables } from '../common/nftables/libnftables.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import { type CallableAgent, type NodeAgentDeps, nodeAgent } from '../common/node-agent.ts';
import { removeRedirect } from './redirect.ts';
import { StubRelay } from './relay/stub-relay.ts';
import { type ResolverOptions, type ResolverPorts, ResolverSyncer } from './resolver-syncer.ts';
import { UNBOUND, Unbound } from './unbound.ts';
import { resolverAddresses } from './unbound-config.ts';

export type DnsAgentDeps = NodeAgentDeps & { readonly ruleHealth: RuleHealth };

export type DnsOptions = ResolverOptions & {
  /**
   * The pods' name servers. With any value other than `node`, a resolver that an earlier start left
   * running is removed.
   */
  readonly servers: 'node' | readonly string[];
};

export type Dns = {
  /** Why the resolver is missing or outdated. */
  problem(): string | undefined;
  /** Resolves with true if Unbound does not run, but not before the first attempt to start it. */
  isDown(): Promise<boolean>;
};

/** Creates the agent. `openPorts` is called at each start, and defaults to the real machine. */
export function createDnsAgent(
  deps: DnsAgentDeps,
  options: DnsOptions,
  openPorts: (clock: Clock) => ResolverPorts = realPorts,
): CallableAgent<Dns> {
  return nodeAgent(deps, { name: 'dns' }, async (context): Promise<Dns> => {
    const ports = openPorts(context.clock);
    if (options.servers === 'node') {
      return new ResolverSyncer({ ...context, ...ports, ruleHealth: deps.ruleHealth }, options);
    }
    if (existsSync(ports.unbound.directory)) await removeResolver(ports);
    return { problem: () => undefined, isDown: async () => false };
  });
}

/** The DNS settings of the node's pods. */
export function clusterDnsOf(agent: CallableAgent<Dns>, options: DnsOptions) {
  const { servers, domain, clusterCidrs } = options;
  if (servers !== 'node') {
    const missing = servers.length > 0 ? undefined : 'the node runs with --cluster-dns none';
    return { servers, domain, missing: () => missing };
  }
  return {
    // List only one server, even in a dual-stack cluster: musl would send every query to both
    // addresses of the same resolver.
    servers: resolverAddresses(clusterCidrs).slice(0, 1),
    domain,
    missing: missingProgram,
    // While the agent restarts, the resolver keeps running. Report it as up, so that no pod waits.
    isDown: async () => agent.current?.isDown() ?? false,
  };
}

/** Stops the resolver and removes its files, rules and addresses. Idempotent. */
export async function removeResolver(ports: ResolverPorts = realPorts(systemClock)): Promise<void> {
  await ports.unbound.remove();
  await ports.relay.remove();
  await removeRedirect(ports.nftables);
}

function realPorts(clock: Clock): ResolverPorts {
  return { unbound: new Unbound(clock), relay: new StubRelay(clock), nftables: openNftables() };
}

function missingProgram(): string | undefined {
  try {
    findProgram(UNBOUND);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}
