/**
 * Closes deleted volumes, and removes them when their retention ends. Their copies are not repaired
 * in the meantime.
 */

import type { Countdown } from '../../../../../agents/common/countdown.ts';
import { getIfPresent } from '../../../../../agents/common/writes.ts';
import type { Client, ReconcileResult } from '../../../../client/types.ts';
import {
  DELETED_ANNOTATION,
  deletionOf,
  GIVEN_UP,
} from '../../../../resources/storage/deleted-volumes.ts';
import {
  copiesInSync,
  isInDoubt,
  REPLICATED_VOLUMES,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { transition } from '../../kinds/transitions.ts';
import {
  type Context,
  patchUnchanged,
  persistentVolumesOf,
  unseededClonesOf,
  volumesOf,
} from './objects.ts';
import { isNamedNodeReady } from './observe-nodes.ts';
import { deleteUnchanged } from './reclaim.ts';

const AGAIN: ReconcileResult = { kind: 'again', afterMs: 0 };

/**
 * Handles the volume `name` if it is marked as deleted. Resolves to undefined if the volume needs
 * the normal reconciliation instead.
 */
export async function reconcileDeleted(
  { client, clusterId, clock }: Context,
  countdown: Countdown,
  name: string,
): Promise<ReconcileResult | undefined> {
  const volume = volumesOf(client).get({ name });
  const deletion = volume && deletionOf(volume);
  if (!deletion || !volume.status || isInDoubt(volume.status, clusterId) || isUsed(client, name)) {
    countdown.forget(name);
    return undefined;
  }
  const step = countdown.next(name, deletion.remainingMs);
  const isGivenUp = copiesInSync(volume.status).every(({ problem }) => problem === GIVEN_UP);
  if (step.kind === 'expired' || isGivenUp) {
    await getIfPresent(client, REPLICATED_VOLUMES, { name });
    if (!isUsed(client, name)) await deleteUnchanged(client, REPLICATED_VOLUMES, volume);
    return { kind: 'done' };
  }
  if (step.kind === 'store') {
    const text = JSON.stringify({ ...deletion, remainingMs: step.remainingMs });
    const metadata = { annotations: { [DELETED_ANNOTATION]: text } };
    await patchUnchanged(client, [REPLICATED_VOLUMES, volume], { metadata });
    return AGAIN;
  }
  const { primary } = volume.status;
  if (primary) {
    // A primary that is not ready cannot close the volume. The normal reconciliation has to fail
    // over first.
    if (!isNamedNodeReady(client, primary.node)) return undefined;
    const at = { cluster: clusterId, now: new Date(clock.nowMs()).toISOString() };
    const status = transition(volume.status, { kind: 'release' }, at);
    if (status) await client.updateStatus(REPLICATED_VOLUMES, { ...volume, status });
  }
  return { kind: 'again', afterMs: step.afterMs };
}

function isUsed(client: Client, name: string): boolean {
  return persistentVolumesOf(client, name).length + unseededClonesOf(client, name).length > 0;
}
