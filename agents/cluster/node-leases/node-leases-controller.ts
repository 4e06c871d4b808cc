/** Renews the Leases of all nodes that the leader hears, in rounds. */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import type { Node } from '../../common/kinds.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';

type Round = {
  readonly nowMs: number;
  readonly periodMs: number;
  readonly leaseDurationSeconds: number;
};

const NAME = 'node-leases';
const NAMESPACE = 'kube-node-lease';
/** The rest of the duration is the reserve for an election. */
const RENEW_AFTER_SHARE = 0.75;
const all = () => ['all'];

/** Creates the controller of node Leases. */
export function createNodeLeasesController(deps: ControllerDeps, leaseDurationSeconds: number) {
  const periodMs = leaseDurationSeconds * 1000 * RENEW_AFTER_SHARE;
  return controller(deps, { name: NAME, component: 'node-controller' }, (context) => {
    const { client, clock } = context;
    return runReconciler({
      ...context,
      name: NAME,
      concurrency: 1,
      // One Lease that cannot be written must not let the others expire.
      backoff: { initialMs: 100, maxMs: periodMs / 6 },
      watches: [
        {
          kind: 'Node',
          keys: all,
          filter: (event) => event.type !== 'modified' || !isHeard(event.previous),
        },
        { kind: 'Lease', keys: all, since: 'now', filter: ({ type }) => type === 'deleted' },
      ],
      reconcile: async () => {
        const round = { nowMs: clock.nowMs(), periodMs, leaseDurationSeconds };
        const nodes = client.informer('Node').list().filter(isHeard);
        await Promise.all(nodes.map((node) => maybeRenew(client, node, round)));
        const nextMs = round.nowMs - (round.nowMs % periodMs) + periodMs;
        return { kind: 'again', afterMs: Math.min(periodMs, Math.max(0, nextMs - clock.nowMs())) };
      },
    }).stopped;
  });
}

/** A node that reports Ready=False is alive. */
function isHeard({ status }: Node): boolean {
  return (
    status?.conditions?.some((one) => one.type === 'Ready' && one.status !== 'Unknown') ?? false
  );
}

async function maybeRenew(client: Client, node: Node, round: Round): Promise<void> {
  const { nowMs, periodMs, leaseDurationSeconds } = round;
  const { name, uid = '' } = node.metadata;
  const present = client.informer('Lease').get({ namespace: NAMESPACE, name });
  const renewedMs = Date.parse(present?.spec?.renewTime ?? '');
  const isOfRound = Math.floor(renewedMs / periodMs) === Math.floor(nowMs / periodMs);
  if (isOfRound && present?.spec?.leaseDurationSeconds === leaseDurationSeconds) return;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name, uid }];
  const renewTime = new Date(nowMs).toISOString().replace('Z', '000Z');
  const lease = {
    metadata: { ...present?.metadata, namespace: NAMESPACE, name, ownerReferences },
    spec: { holderIdentity: name, leaseDurationSeconds, renewTime },
  };
  await (present === undefined ? client.create('Lease', lease) : client.update('Lease', lease));
}
