/** Announces the addresses of LoadBalancer Services and of the API. Loads its code when needed. */

import { existsSync } from 'node:fs';
import { API_SERVER, identityOf } from '../../../agents/common/identity.ts';
import { untilBalancerNeeded } from '../../../agents/common/load-balancers.ts';
import type { AnnouncerDeps } from '../../../agents/node/announcer/announcer.ts';
import { Daemon } from '../../../agents/node/common/daemon.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import type { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import type { TableSyncerDeps } from '../../../agents/node/common/nftables/table-syncer.ts';
import { createEventRecorder } from '../../client/events.ts';
import { runReconciler } from '../../client/reconciler.ts';
import type { Client } from '../../client/types.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { familyOf } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { followApiNames, readApiNames } from '../../membership/api-names.ts';
import { readMembers } from '../../membership/members.ts';
import { listenAddress } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';

export type AnnouncerComponents = {
  readonly client: Client;
  readonly ruleHealth: RuleHealth;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly core: Pick<ClusterCore, 'nodeAddresses' | 'store' | 'consensus'>;
};

export interface Announcer {
  /** The addresses stay announced. */
  stop(): Promise<void>;
  /** Leaves the addresses to the other nodes, if there are any, until `resume`. */
  withdraw(): Promise<void>;
  resume(): void;
}

type Running = AnnouncerComponents & { readonly signal: AbortSignal };

const daemon = new Daemon('keepalived');

/** Starts the announcer. */
export function startAnnouncer(components: AnnouncerComponents, config: NodeConfig): Announcer {
  let stop = run(components, config);
  let withdrawal: Promise<void> | undefined;
  let isStopped = false;
  return {
    stop() {
      isStopped = true;
      return stop();
    },
    async withdraw() {
      if (readMembers(components.core.store).length < 2) return;
      withdrawal = stop().then(async () => {
        if (existsSync(daemon.directory)) await removeAnnouncements(components.log);
      });
      await withdrawal;
    },
    resume() {
      const restart = (): void => {
        if (!isStopped) stop = run(components, config);
      };
      void withdrawal?.then(restart, restart);
      withdrawal = undefined;
    },
  };
}

/** Follows the cluster until the returned function is called. */
function run(components: AnnouncerComponents, config: NodeConfig): () => Promise<void> {
  const stop = new AbortController();
  const log = components.log.child({ agent: 'announcer' });
  const running = { ...components, log, signal: stop.signal };
  const ended = Promise.all([announce(running, config), applyPoolFlag(running, config)]).catch(
    (error: unknown) => log.error({ error: messageOf(error) }, 'the announcer has ended'),
  );
  return async () => {
    stop.abort();
    await ended;
  };
}

/** Stops keepalived, and removes its addresses and their rules. */
export async function removeAnnouncements(log: Logger): Promise<void> {
  const routers = await openRouters({ log, clock: systemClock }, []);
  await routers.sync([]);
}

async function announce(running: Running, config: NodeConfig): Promise<void> {
  const { nodeName, loadBalancer } = config;
  const { clock, random, log: logger, signal } = running;
  const { nodeAddresses } = running.core;
  const client = running.client
    .as(`system:node:${nodeName}`, ['system:nodes', 'system:authenticated'])
    .named('skein-announcer');
  // A previous process may have left addresses whose Services were deleted since.
  if (!existsSync(daemon.directory)) await untilNeeded({ ...running, client });
  if (signal.aborted) return;
  const { runAnnouncer } = await import('../../../agents/node/announcer/announcer.ts');
  const host = await import('../../../agents/node/announcer/host.ts');
  const listeningPorts = () => host.listeningPorts(nodeAddresses);
  const routers = await openRouters(running, nodeAddresses);
  const followApi = await apiAnnouncements(running, config);
  const events = createEventRecorder({
    client,
    clock,
    logger,
    component: 'skein-announcer',
    host: nodeName,
  });
  await runAnnouncer(
    { client, clock, random, logger, events, routers, listeningPorts, followApi },
    { nodeName, enabled: loadBalancer === 'on', signal },
  ).finally(() => events.stop());
}

async function untilNeeded({ client, core: { store }, signal }: Running): Promise<void> {
  const hasAddress = new AbortController();
  const unfollow = followApiNames(store, () => readApiNames(store).endpoint && hasAddress.abort());
  await untilBalancerNeeded(client, AbortSignal.any([signal, hasAddress.signal]));
  unfollow();
}

/** Follows `--api-address`. While this node is a candidate, keepalived tracks its API. */
async function apiAnnouncements(
  { core: { store, consensus, nodeAddresses }, clock, log }: Running,
  config: NodeConfig,
): Promise<NonNullable<AnnouncerDeps['followApi']>> {
  const { apiAnnouncement } = await import('../../../agents/node/announcer/plan.ts');
  const { trackApi } = await import('../../../agents/node/announcer/api-tracker.ts');
  const host = listenAddress(config, nodeAddresses);
  const current = () => {
    const { endpoint } = readApiNames(store);
    if (endpoint === null) return [];
    const { address, port } = endpoint;
    const listens = host === '::' || (host === '0.0.0.0' && familyOf(address) === 'IPv4');
    if (listens && port === config.apiPort)
      return [apiAnnouncement(config.nodeName, address, port)];
    log.warn(endpoint, 'this node cannot serve --api-address: see --bind-address and --api-port');
    return [];
  };
  const hasLeader = () => consensus.status().leader !== undefined;
  return (listener) => {
    const { directory } = daemon;
    let tracked: string | undefined;
    let untrack: (() => void) | undefined;
    const unfollow = followApiNames(store, () => {
      const announcements = current();
      const address = announcements[0]?.address;
      if (address !== tracked) {
        untrack?.();
        tracked = address;
        untrack = address ? trackApi(clock, { directory, address }, hasLeader) : undefined;
      }
      listener(announcements);
    });
    return () => {
      unfollow();
      untrack?.();
    };
  };
}

async function openRouters(
  { clock, log, ruleHealth }: Omit<TableSyncerDeps, 'nftables'>,
  nodeAddresses: readonly string[],
) {
  const { VirtualRouters } = await import('../../../agents/node/announcer/virtual-routers.ts');
  return new VirtualRouters(
    { daemon, nftables: openNftables(), ruleHealth, clock, log },
    nodeAddresses,
  );
}

/** Any node may have the flag, so the pool does not depend on which one leads. */
async function applyPoolFlag(running: Running, config: NodeConfig): Promise<void> {
  if (config.loadBalancerAddresses.length === 0) return;
  const { writeDefaultPool } = await import('../../../agents/common/default-pool.ts');
  const { user, groups } = identityOf(API_SERVER);
  const reconciler = runReconciler({
    ...running,
    logger: running.log,
    name: 'default-address-pool',
    watches: [],
    async reconcile() {
      await writeDefaultPool(running.client.as(user, groups), config.loadBalancerAddresses);
      return { kind: 'done' };
    },
  });
  reconciler.add('default');
  await reconciler.stopped;
}
