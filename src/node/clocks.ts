/** Wires src/membership/clocks to a replica and to a worker. */

import { isClockSynchronized } from '../lib/linux/clock-sync.ts';
import { AgreedClock } from '../membership/clocks/agreed-clock.ts';
import { ClockComparison } from '../membership/clocks/clock-comparison.ts';
import { compareAsReplica, compareAsWorker } from '../membership/clocks/start-comparing.ts';
import type { Gateway } from '../workers/replica/gateway.ts';
import type { WorkerMembership } from '../workers/worker/membership.ts';
import type { Uplink } from '../workers/worker/uplink.ts';
import type { CommonCore, NodeContext, Shared } from './context.ts';
import { conditionsOf } from './control/status-parts.ts';

export type NodeClocks = { readonly clock: AgreedClock; readonly comparison: ClockComparison };

/** Replaces the machine's clock, so that every part of the node reads the cluster's time. */
export function withAgreedClock<T extends { readonly shared: Shared }>(
  starting: T,
): T & { readonly shared: Shared & { readonly clock: AgreedClock } } {
  const clock = new AgreedClock(starting.shared.clock);
  return { ...starting, shared: { ...starting.shared, clock } };
}

/** From this call on, the node tells other machines its time. */
export function serveClocks(
  { core: { mesh, inbox }, shared: { log }, stops }: NodeContext<CommonCore>,
  clock: AgreedClock,
): NodeClocks {
  const comparison = new ClockComparison({
    clock,
    mesh,
    inbox,
    log,
    isSynchronized: isClockSynchronized,
  });
  stops.add('comparison of clocks', async () => comparison.stop());
  return { clock, comparison };
}

/** Needs the replayed log, which lists the workers, and the gateway, which admits them. */
export function compareReplicaClocks(
  { core: { mesh, inbox, store }, shared: { evidence } }: NodeContext,
  { clock, comparison }: NodeClocks,
  gateway: Gateway,
): void {
  compareAsReplica(comparison, {
    mesh,
    inbox,
    store,
    clock,
    isReady: (node) => conditionsOf(store, node).ready === 'True',
    ownWorkers: () => gateway.attendingWorkers(),
    onProblem: (problem) => evidence.note('clock', problem),
  });
}

export function compareWorkerClocks(
  {
    core: { uplink, membership },
    shared: { evidence },
  }: NodeContext<{ readonly uplink: Uplink; readonly membership: WorkerMembership }>,
  { comparison }: NodeClocks,
): void {
  compareAsWorker(comparison, {
    home() {
      const peer = uplink.home;
      if (peer === undefined) return undefined;
      return { peer, node: membership.replicas.find((one) => one.peer === peer)?.node ?? peer };
    },
    onHome: (listener) => void uplink.onHome(listener),
    onProblem: (problem) => evidence.note('clock', problem),
  });
}
