/**
 * Renews the Leases of all nodes that the leader hears from. Renewals happen in periodic rounds,
 * and only in rounds in which some client reads the Leases.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import { KeyedMutex } from '../../../src/lib/keyed-mutex.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { isHeard, LEASE_NAMESPACE, periodMsOf, renewedLease, roundStartMs } from './rounds.ts';

/** Renewal requests from the nodes that serve readers of Leases. */
export interface LeaseRequests {
  /** Whether all nodes can send requests. If not, the Leases are renewed in every round. */
  areSent(): boolean;
  /**
   * Answers requests by calling `renew`, until `signal` fires. `renew` resolves with the
   * milliseconds until the next round.
   */
  answer(renew: () => Promise<number>, signal: AbortSignal): void;
}

export type NodeLeasesOptions = {
  readonly leaseDurationSeconds: number;
  readonly requests: LeaseRequests;
};

const NAME = 'node-leases';
/** The key of the rounds; no Node has this name. */
const ROUNDS = '/rounds';

/** Creates the controller of node Leases. */
export function createNodeLeasesController(deps: ControllerDeps, options: NodeLeasesOptions) {
  const { leaseDurationSeconds, requests } = options;
  return controller(deps, { name: NAME, component: 'node-controller' }, (context) => {
    const mutex = new KeyedMutex();
    const renew = async (only?: string) => {
      const release = await mutex.take(ROUNDS, context.signal);
      return renewDue(context, leaseDurationSeconds, only).finally(release);
    };
    requests.answer(() => renew(), context.signal);
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      concurrency: 1,
      // One Lease that cannot be written must not let the others expire.
      backoff: { initialMs: 100, maxMs: periodMsOf(leaseDurationSeconds) / 6 },
      watches: [
        {
          kind: 'Node',
          keys: OWN_KEY,
          since: 'now',
          filter: (event) =>
            event.type !== 'modified' || isHeard(event.previous) !== isHeard(event.object),
        },
        {
          kind: 'Lease',
          keys: ({ metadata }) => (metadata.namespace === LEASE_NAMESPACE ? [metadata.name] : []),
          since: 'now',
          filter: ({ type }) => type === 'deleted',
        },
      ],
      async reconcile(key) {
        const isRound = key === ROUNDS;
        const afterMs = await renew(isRound ? undefined : key);
        return isRound && !requests.areSent() ? { kind: 'again', afterMs } : { kind: 'done' };
      },
    });
    reconciler.add(ROUNDS);
    return reconciler.stopped;
  });
}

/** Renews the Leases of all nodes, or of `only` one. Resolves with the time until the next round. */
async function renewDue(
  context: ControllerContext,
  leaseDurationSeconds: number,
  only: string | undefined,
): Promise<number> {
  const { client, clock, signal } = context;
  const [nodes, leases] = [client.informer('Node'), client.informer('Lease')];
  await Promise.all([nodes.whenSynced(signal), leases.whenSynced(signal)]);
  const round = { nowMs: clock.nowMs(), leaseDurationSeconds };
  const chosen = only === undefined ? nodes.list() : [nodes.get({ name: only }) ?? []].flat();
  const writes = chosen.map((node) => {
    const present = leases.get({ namespace: LEASE_NAMESPACE, name: node.metadata.name });
    const lease = renewedLease(node, present, round);
    return lease && (present ? client.update('Lease', lease) : client.create('Lease', lease));
  });
  await Promise.all(writes);
  const periodMs = periodMsOf(leaseDurationSeconds);
  return Math.min(periodMs, Math.max(0, roundStartMs(round) + periodMs - clock.nowMs()));
}
