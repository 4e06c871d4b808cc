/** The announcer agent. Its code is loaded with the first LoadBalancer Service or `--api-address`. */

import { existsSync } from 'node:fs';
import { systemClock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { API_SERVER, identityOf } from '../../common/identity.ts';
import { untilBalancerNeeded } from '../../common/load-balancers.ts';
import { Daemon } from '../common/daemon.ts';
import type { Members } from '../common/members.ts';
import { openNftables } from '../common/nftables/libnftables.ts';
import type { RuleHealth } from '../common/nftables/rule-health.ts';
import type { TableSyncerDeps } from '../common/nftables/table-syncer.ts';
import {
  type NodeAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import type { Announcer, AnnouncerPorts, AnnouncerSettings } from './announcer.ts';
import { serveVerdicts, type VerdictSources } from './own-verdict.ts';

export type AnnouncerAgentDeps = NodeAgentDeps & {
  readonly members: Pick<Members, 'count' | 'followApiAddress' | 'ownApi' | 'split'>;
  readonly ruleHealth: RuleHealth;
  readonly verdicts: VerdictSources;
  /** Resolves when this node may serve; rejects with aborted. Default: at once. */
  readonly untilMayServe?: (signal: AbortSignal) => Promise<void>;
};

export type AnnouncerOptions = AnnouncerSettings & {
  readonly nodeAddresses: readonly string[];
  /** The addresses of the pool `default`; without any, that pool is left alone. */
  readonly defaultPool: readonly string[];
};

/** The agent's ports to its machine. */
export type AnnouncerMachine = {
  readonly daemon: Pick<Daemon, 'directory'>;
  open(agent: NodeAgentContext): Promise<AnnouncerPorts>;
};

/** What a shutdown of the machine asks of the agent. */
export interface AnnouncedAddresses {
  /** Leaves the addresses to the other nodes, if there are any, until `resume`. */
  withdraw(): Promise<void>;
  resume(): void;
}

const KEEPALIVED = new Daemon('keepalived');

/** Creates the agent. `machine` defaults to the real one, with keepalived. */
export function createAnnouncerAgent(
  deps: AnnouncerAgentDeps,
  options: AnnouncerOptions,
  machine: AnnouncerMachine = realMachine(deps, options),
): {
  readonly agent: NodeAgent;
  readonly addresses: AnnouncedAddresses;
  readonly announced: () => Promise<readonly string[]>;
} {
  const { members, verdicts } = deps;
  // Kept outside the agent's function, so that a restart of the agent during a shutdown does not
  // announce the addresses again.
  let isWithdrawn = false;
  const agent = nodeAgent(deps, { name: 'announcer' }, (context) => {
    serveVerdicts(context, verdicts);
    let announcer: Promise<Announcer> | undefined;
    const load = async (): Promise<Announcer> => {
      const { Announcer } = await import('./announcer.ts');
      const ports = await machine.open(context);
      const components = {
        ...context,
        ...ports,
        members,
        verdicts,
        isWithdrawn: () => isWithdrawn,
      };
      return new Announcer(components, options);
    };
    const loadOnceNeeded = async (): Promise<void> => {
      await deps.untilMayServe?.(context.signal);
      // A previous process may have left addresses whose Services were deleted since.
      if (!existsSync(machine.daemon.directory)) await untilNeeded(context, members);
      if (!context.signal.aborted) announcer = load();
      await announcer;
    };
    context.background(loadOnceNeeded());
    if (options.defaultPool.length > 0) applyDefaultPool(deps, context, options.defaultPool);
    return {
      sync: async () => (await announcer)?.sync(),
      candidacies: async () => (await announcer)?.candidacies(),
    };
  });
  return {
    agent,
    announced: async () => (await agent.current?.candidacies()) ?? [],
    addresses: {
      async withdraw() {
        if (members.count() < 2) return;
        isWithdrawn = true;
        await agent.ask(({ sync }) => sync());
      },
      resume() {
        isWithdrawn = false;
        // A failure is reported as an event, and retried.
        agent.current?.sync().catch(() => {});
      },
    },
  };
}

/** Stops keepalived, and removes its addresses and their rules. */
export async function removeAnnouncements(log: Logger): Promise<void> {
  const routers = await openRouters({ clock: systemClock, log }, []);
  await routers.sync([]);
}

async function untilNeeded(
  { client, signal }: NodeAgentContext,
  members: AnnouncerAgentDeps['members'],
): Promise<void> {
  const hasAddress = new AbortController();
  const unfollow = members.followApiAddress((address) => address && hasAddress.abort());
  await untilBalancerNeeded(client, AbortSignal.any([signal, hasAddress.signal]));
  unfollow();
}

/**
 * Writes the AddressPool `default`. Every node that was given addresses for the pool does this
 * itself, so the pool does not depend on which node is the leader.
 */
function applyDefaultPool(
  { client }: NodeAgentDeps,
  agent: NodeAgentContext,
  addresses: readonly string[],
): void {
  const { user, groups } = identityOf(API_SERVER);
  const reconciler = agent.reconcile({
    name: 'default-address-pool',
    watches: [],
    async reconcile() {
      const { writeDefaultPool } = await import('../../common/default-pool.ts');
      await writeDefaultPool(client.as(user, groups), addresses);
      return { kind: 'done' };
    },
  });
  reconciler.add('default');
}

function realMachine(
  { members, ruleHealth }: AnnouncerAgentDeps,
  { nodeAddresses }: AnnouncerOptions,
): AnnouncerMachine {
  return {
    daemon: KEEPALIVED,
    async open({ clock, log }) {
      const { answeredByOthers, listeningPorts } = await import('./host.ts');
      const { trackApi } = await import('./api-tracker.ts');
      const { directory } = KEEPALIVED;
      return {
        routers: await openRouters({ ruleHealth, clock, log }, nodeAddresses),
        listeningPorts: () => listeningPorts(nodeAddresses),
        answeredByOthers: (addresses) => answeredByOthers(addresses, nodeAddresses, clock),
        trackApi: (address) =>
          trackApi(clock, { directory, address }, () => members.ownApi?.isCurrent() ?? false),
      };
    },
  };
}

async function openRouters(
  deps: Omit<TableSyncerDeps, 'nftables'>,
  nodeAddresses: readonly string[],
): Promise<AnnouncerPorts['routers']> {
  const { VirtualRouters } = await import('./virtual-routers.ts');
  return new VirtualRouters(
    { ...deps, daemon: KEEPALIVED, nftables: openNftables() },
    nodeAddresses,
  );
}
