/** Advances the restore of one claim's volume by one step. The README describes the states. */

import { isNodeReady } from '../../../../../agents/common/host-state.ts';
import type { PersistentVolumeClaim } from '../../../../../agents/common/kinds.ts';
import { holdVolume, volumeRefOf } from '../../../../extension/volume-hold.ts';
import { isFullyBound, SELECTED_NODE } from '../../../../resources/core/volumes/storage.ts';
import {
  AWAITING_NODES,
  awaitedRestore,
  awaitsNodes,
  RESTORING,
} from '../../../../resources/storage/restored-claims.ts';
import type { RestoredVolume } from '../../kinds/restore.ts';
import { PATIENCE_MS, type Pass } from './pass.ts';
import { consumerOf, nodeForClaim } from './place-claim.ts';

export type FillOptions = {
  /** `source` and `mayRead` are passed on in the `volume` task; see `restore-orders.ts`. */
  readonly source: string;
  readonly mayRead: boolean;
  /** False while too many other volumes are being filled. */
  readonly mayBegin: boolean;
};

/**
 * How long to wait for a controller to create a pod that uses the claim, so that the scheduler
 * chooses the node. After that, the restore controller chooses a node itself.
 */
const CONSUMER_MS = 10_000;
/**
 * A StatefulSet creates a pod only when its earlier pods are ready. This is how long they get to
 * become ready, once they have their data, before the wait is reported as a fault.
 */
const EARLIER_POD_MS = 300_000;

/** The claim of `entry`, if it is still annotated as waiting for this Restore; else undefined. */
export function blockedClaim(pass: Pass, entry: RestoredVolume): PersistentVolumeClaim | undefined {
  const key = { namespace: entry.namespace, name: entry.claim };
  const claim = pass.context.client.informer('PersistentVolumeClaim').get(key);
  return awaitedRestore(claim) === pass.restore.metadata.name ? claim : undefined;
}

/**
 * Returns the new value of `entry`, an item of `status.volumes`. A fill is ordered, and a claim
 * unblocked, only in a later pass, when the state that allows it has been stored.
 */
export async function advanceVolume(
  pass: Pass,
  entry: RestoredVolume,
  options: FillOptions,
): Promise<RestoredVolume> {
  const claim = blockedClaim(pass, entry);
  if (entry.state === 'Restored' && claim) await annotate(pass, claim, { [RESTORING]: null });
  if (entry.state === 'Restored') return entry;
  if (claim === undefined) {
    const message = 'its claim was deleted, unblocked, or taken by another Restore';
    return entry.state === 'Skipped' ? entry : { ...entry, state: 'Skipped', message };
  }
  if (entry.state === 'Missing' || entry.state === 'Skipped') return entry;
  if (isFullyBound(claim)) return fill(pass, entry, { ...options, claim });
  return { ...entry, state: 'Pending', message: await awaitVolume(pass, claim) };
}

/** Returns what the claim waits for. */
async function awaitVolume(pass: Pass, claim: PersistentVolumeClaim): Promise<string> {
  const { client } = pass.context;
  const { site, claim: original } = pass.restore.spec;
  if (awaitsNodes(claim)) {
    const [ready, wanted] = [client.informer('Node').list().filter(isNodeReady), site?.nodes ?? 1];
    if (ready.length >= wanted) await annotate(pass, claim, { [AWAITING_NODES]: null });
    else {
      const message = `${ready.length} of ${wanted} nodes are Ready; join the others, or lower spec.site.nodes`;
      pass.faults.push({ reason: 'AwaitingNodes', message });
    }
    return 'waits for more nodes';
  }
  const consumer = consumerOf(client, claim);
  if (consumer === 'later') return awaitPod(pass, claim);
  if (consumer === 'none' && pass.waitedMs(`pod of ${claim.metadata.uid}`) >= CONSUMER_MS) {
    const node = nodeForClaim(client, claim, original);
    if (node !== undefined) await annotate(pass, claim, { [SELECTED_NODE]: node });
  }
  return wait(pass, claim, 'it has no volume yet');
}

/**
 * Returns the message for a claim whose StatefulSet has not yet created its pod. A long wait is
 * reported as a fault, because an earlier pod that never becomes ready would block the Restore. In
 * a site restore the BackupSchedules would then stay suspended too.
 */
function awaitPod(
  pass: Pass,
  { metadata: { namespace, name, uid } }: PersistentVolumeClaim,
): string {
  const why = 'waits for its StatefulSet to create its pod';
  const { volumes = [], images = [] } = pass.restore.status ?? {};
  const isExplained =
    volumes.some(({ state }) => state === 'Filling' || state === 'Missing') ||
    images.some(({ isLoaded }) => !isLoaded);
  if (!isExplained && pass.waitedMs(`turn of ${uid}`) >= EARLIER_POD_MS) {
    const message = `claim ${namespace}/${name} ${why}; make its earlier pods ready, or scale it to zero until the restore is complete`;
    pass.faults.push({ reason: 'AwaitingPod', message });
  }
  return why;
}

async function fill(
  pass: Pass,
  entry: RestoredVolume,
  { claim, mayBegin, ...reading }: FillOptions & { readonly claim: PersistentVolumeClaim },
): Promise<RestoredVolume> {
  const { client } = pass.context;
  const pending = (message: string): RestoredVolume => ({ ...entry, state: 'Pending', message });
  const subject = `claim ${entry.namespace}/${entry.claim}`;
  const persistent = client.informer('PersistentVolume').get({ name: claim.spec.volumeName ?? '' });
  const volume = persistent && volumeRefOf(persistent);
  if (!persistent || volume?.name !== `pvc-${claim.metadata.uid}`) {
    const why = `Skein did not provision volume ${claim.spec.volumeName} for it`;
    const message = `${subject}: ${why}; stop its workload, delete the claim, and restore it with another storage class`;
    pass.faults.push({ reason: 'VolumeUnsupported', message });
    return pending(why);
  }
  if (entry.state === 'Pending' && !mayBegin) return pending('waits for its turn');
  pass.held.push(volume.name);
  const hold = await holdVolume(client, persistent, 'restore');
  if (hold.kind !== 'held') return pending(wait(pass, claim, hold.why));
  const { attempt, part } = entry;
  if (entry.state === 'Pending' || attempt?.node !== hold.node || attempt.volume !== volume.name) {
    const next = { number: (attempt?.number ?? 0) + 1, node: hold.node, volume: volume.name };
    return { ...entry, state: 'Filling', attempt: next, message: undefined };
  }
  const faultsBefore = pass.faults.length;
  const restoreUid = pass.restore.metadata.uid;
  const { root, entries } = part ?? {};
  const task = { ...reading, restoreUid, volume, attempt: attempt.number, root, entries };
  const done = await pass.order(hold.node, { kind: 'volume', ...task }, subject);
  const message = pass.faults[faultsBefore]?.reason;
  return { ...entry, state: done ? 'Restored' : 'Filling', message };
}

/** Returns `why`, and also records it as a fault once the claim has waited for `PATIENCE_MS`. */
function wait(pass: Pass, { metadata }: PersistentVolumeClaim, why: string): string {
  const { namespace, name, uid } = metadata;
  if (pass.waitedMs(`volume of ${uid}`) >= PATIENCE_MS) {
    const message = `claim ${namespace}/${name}: ${why}; see skein why -n ${namespace} pvc/${name}`;
    pass.faults.push({ reason: 'VolumePending', message });
  }
  return why;
}

async function annotate(
  { context: { client } }: Pass,
  { metadata: { namespace, name, resourceVersion } }: PersistentVolumeClaim,
  annotations: object,
): Promise<void> {
  const body = { metadata: { resourceVersion, annotations } };
  await client.patch('PersistentVolumeClaim', { namespace, name }, { type: 'merge', body });
}
