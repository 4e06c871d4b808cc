/**
 * Brings a deleted volume back: creates a PersistentVolume that is reserved for one claim, and that
 * claim. The volume's node or controller sees the PersistentVolume, and ends the deletion.
 */

import type { Client, ObjectKey } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { collect, runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { compareQuantities, quantityOf } from '../../../src/resources/common/quantity.ts';
import {
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
  PROVISIONER_FINALIZER,
  requestedStorage,
} from '../../../src/resources/core/volumes/storage.ts';
import {
  DELETED_ANNOTATION,
  type DeletedVolume,
  hasAdoptedVolume,
  timeInUse,
  UNDELETED_FOR,
  type UndeleteOutcome,
  type UndeleteRequest,
} from '../../../src/resources/storage/deleted-volumes.ts';
import { REPLICATED_VOLUMES } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { awaitedRestore } from '../../../src/resources/storage/restored-claims.ts';
import { isNodeReady } from '../../common/host-state.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../common/kinds.ts';
import { localVolumesOf } from '../../common/local-volume-report.ts';
import { createUnlessPresent, deleteIfPresent, getIfPresent } from '../../common/writes.ts';
import { claimKeysOf } from '../common/volume-index.ts';
import { listDeleted, nodesWithData } from './list-deleted.ts';

type Components = { readonly client: Client; readonly clock: Clock };

const POLL_MS = 250;
/** The limit for each wait. It is long because the pods of a replaced claim have a grace period. */
const WAIT_MS = 120_000;
const CLAIM_KEY = /^([a-z0-9-]{1,63})\/([a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?)$/;
/** The annotations by which Kubernetes ties a claim to its volume and node. */
const OF_BINDING = /^(pv|volume|volume\.beta)\.kubernetes\.io\//;

/** Rejects with config-invalid if it has changed nothing, and with runtime-failed if it got stuck. */
export async function undelete(
  components: Components,
  request: UndeleteRequest,
): Promise<UndeleteOutcome> {
  const { client, clock } = components;
  const deleted = choose(await runYielding(listDeleted(client), clock), request.volume);
  const names = { volume: deleted.name, claim: request.to ?? deleted.claim };
  const [, namespace, name] = CLAIM_KEY.exec(names.claim) ?? [];
  if (!namespace || !name) refuse(`"${names.claim}" names no claim; give --to <namespace>/<claim>`);
  const key = { namespace, name };
  await checkPossible(client, deleted, namespace);
  const present = await getIfPresent(client, 'PersistentVolumeClaim', key);
  // Guard against a repeated command. It would find the volume that its first run replaced, and
  // swap the two volumes back.
  if (
    request.volume === names.claim &&
    present?.status?.phase === 'Bound' &&
    hasAdoptedVolume(present)
  ) {
    refuse(
      `the claim ${names.claim} already has an earlier volume, ${present.spec.volumeName}. To exchange it for the one used ${timeInUse(deleted)}, run: skein volume undelete ${deleted.name} --replace`,
    );
  }
  if (present) checkReplaceable(present, deleted);
  if (present && present.metadata.uid !== request.replaces) {
    const pods = (await podsOf(components, present)).map(({ metadata }) => metadata.name);
    return { kind: 'taken', ...names, uid: present.metadata.uid ?? '', pods };
  }
  // Delete an unbound claim first. It would bind the restored volume, and the volume would then be
  // deleted together with that claim.
  if (present && !present.spec.volumeName)
    await deleteIfPresent(client, 'PersistentVolumeClaim', present);
  await client.create('PersistentVolume', volumeFor(deleted, key));
  try {
    await endDeletion(components, deleted);
    if (present) await removeClaim(components, present);
    await createClaim(components, claimFor(deleted, key, present), deleted.name);
  } catch (cause) {
    const message = `the PersistentVolume ${deleted.name} exists again, but ${messageOf(cause)}. It is reserved for the next claim ${names.claim} that requests at most ${deleted.storage}`;
    throw new SkeinError('runtime-failed', message, { cause });
  }
  await recordClaim(client, deleted, key);
  return { kind: 'bound', ...names };
}

function choose(all: readonly DeletedVolume[], given: string): DeletedVolume {
  const found = all.filter(({ name, claim }) => name === given || claim === given);
  if (found[0] === undefined) {
    refuse(
      `no deleted volume "${given}" is kept; give a volume or namespace/claim from: skein volume deleted`,
    );
  }
  if (found.length === 1) return found[0];
  const choices = found.map(
    (one) => `${one.name} (used ${timeInUse(one)}, on ${one.nodes.join(' and ')})`,
  );
  refuse(`"${given}" has had several volumes; name one of ${choices.join(', ')}`);
}

async function checkPossible(
  client: Client,
  { name, nodes }: DeletedVolume,
  namespace: string,
): Promise<void> {
  const home = await getIfPresent(client, 'Namespace', { name: namespace });
  if (home === undefined || home.metadata.deletionTimestamp) {
    const state = home ? 'is being deleted; when it is gone,' : 'does not exist;';
    refuse(
      `the namespace ${namespace} ${state} run "kubectl create namespace ${namespace}", or give --to <namespace>/<claim>`,
    );
  }
  if (await getIfPresent(client, 'PersistentVolume', { name })) {
    refuse(
      `the PersistentVolume ${name} exists: it is still being deleted, or is back already. See "kubectl describe pv ${name}"`,
    );
  }
  if (!nodes.some((node) => isNodeReady(client.informer('Node').get({ name: node }) ?? {}))) {
    refuse(
      `no node with the data of ${name} is ready; start ${nodes.join(' or ')}, and repeat the command`,
    );
  }
}

/**
 * Refuses to replace a claim that the volume could not satisfy. Whoever created the claim may
 * create it again at once, and that new claim has to fit the volume.
 */
function checkReplaceable(
  claim: PersistentVolumeClaim,
  { storage, accessModes }: DeletedVolume,
): void {
  const restore = awaitedRestore(claim);
  if (restore !== undefined) {
    refuse(
      `the claim ${claim.metadata.name} waits for the Restore ${restore}; delete both, or give --to <namespace>/<claim>`,
    );
  }
  const isLarger = compareQuantities(requestedStorage(claim), quantityOf(storage)) > 0;
  const hasModes = claim.spec.accessModes?.every((mode) => accessModes.includes(mode));
  if (!isLarger && hasModes && claim.spec.volumeMode !== 'Block') return;
  refuse(
    `the claim ${claim.metadata.name} exists, and asks for more than a file system of ${storage} with ${accessModes.join(', ')}; give another with --to <namespace>/<claim>`,
  );
}

/**
 * Cancels the pending removal of the data. Resolves once no node can discard the data any more, and
 * rejects if it has just been discarded.
 */
async function endDeletion(components: Components, deleted: DeletedVolume): Promise<void> {
  const { client } = components;
  if (deleted.source.local) {
    return until(components, 'its node has not put the data back', () =>
      isInPlace(client, deleted),
    );
  }
  // Remove the deletion annotation. The volume's controller does this too, except on a leader of
  // release 0.4.0.
  const body = { metadata: { annotations: { [DELETED_ANNOTATION]: null } } };
  const volume = await client.patch(
    REPLICATED_VOLUMES,
    { name: deleted.name },
    { type: 'merge', body },
  );
  if (nodesWithData(client, volume).length > 0) return;
  throw new Error('its data has just been given up');
}

/** Makes the new claim count as the one that the volume was provisioned for. */
async function recordClaim(
  client: Client,
  { name, source }: DeletedVolume,
  claim: ObjectKey,
): Promise<void> {
  const { uid } = (await client.get('PersistentVolumeClaim', claim)).metadata;
  const body = source.local
    ? { metadata: { annotations: { [UNDELETED_FOR]: uid } } }
    : { spec: { owner: { ...claim, uid } } };
  await client.patch(
    source.local ? 'PersistentVolume' : REPLICATED_VOLUMES,
    { name },
    { type: 'merge', body },
  );
}

function isInPlace(client: Client, { name, nodes: [node = ''] }: DeletedVolume): boolean {
  const report = localVolumesOf(client.informer('Node').get({ name: node }));
  return ![...(report?.deleted ?? []), ...(report?.problems ?? [])].some(
    (one) => one.name === name,
  );
}

async function removeClaim(components: Components, claim: PersistentVolumeClaim): Promise<void> {
  const { client } = components;
  await deleteIfPresent(client, 'PersistentVolumeClaim', claim);
  for (const pod of await podsOf(components, claim)) await deleteIfPresent(client, 'Pod', pod);
  const claims = client.informer('PersistentVolumeClaim');
  const isGone = () => claims.get(claim.metadata)?.metadata.uid !== claim.metadata.uid;
  await until(components, 'the claim in its way is still being deleted', isGone);
}

/**
 * Creates the claim and waits until it is bound. A StatefulSet or Bundle may create the claim
 * first; that claim binds the reserved volume just as well.
 */
async function createClaim(
  components: Components,
  claim: PersistentVolumeClaim,
  volume: string,
): Promise<void> {
  const { client } = components;
  await createUnlessPresent(client, 'PersistentVolumeClaim', claim);
  await until(components, 'the claim has not bound it', () => {
    const { spec, status } = client.informer('PersistentVolumeClaim').get(claim.metadata) ?? {};
    return status?.phase === 'Bound' && spec?.volumeName === volume;
  });
}

function volumeFor(
  { name, source, storage, storageClass, accessModes }: DeletedVolume,
  claim: ObjectKey,
): PersistentVolume {
  const annotations = { [PROVISIONED_BY]: source.csi?.driver ?? LOCAL_PROVISIONER };
  return {
    metadata: { name, annotations, finalizers: [PROVISIONER_FINALIZER] },
    spec: {
      ...source,
      accessModes: [...accessModes],
      capacity: { storage },
      claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', ...claim },
      persistentVolumeReclaimPolicy: source.persistentVolumeReclaimPolicy ?? 'Delete',
      storageClassName: storageClass,
    },
  };
}

/** A replaced claim keeps its labels, annotations and spec, so that its manifest still applies. */
function claimFor(
  { storage, storageClass, accessModes }: DeletedVolume,
  key: ObjectKey,
  replaced: PersistentVolumeClaim | undefined,
): PersistentVolumeClaim {
  const { labels = {}, annotations = {} } = replaced?.metadata ?? {};
  const { volumeName: _, ...spec } = replaced?.spec ?? {};
  const own = Object.entries(annotations).filter(([name]) => !OF_BINDING.test(name));
  return {
    metadata: { ...key, labels, annotations: Object.fromEntries(own) },
    spec: {
      accessModes: [...accessModes],
      resources: { requests: { storage } },
      storageClassName: storageClass,
      ...spec,
    },
  };
}

/** The pods that keep the claim from being deleted. A pod without a node does not. */
function podsOf(
  { client, clock }: Components,
  { metadata }: PersistentVolumeClaim,
): Promise<Pod[]> {
  const key = `${metadata.namespace}/${metadata.name}`;
  const holds = (pod: Pod) => Boolean(pod.spec.nodeName) && claimKeysOf(pod).includes(key);
  return runYielding(collect(client.informer('Pod').scan(metadata.namespace), holds), clock);
}

async function until({ clock }: Components, failure: string, holds: () => boolean): Promise<void> {
  for (const endMs = clock.monotonicMs() + WAIT_MS; !holds(); await sleep(POLL_MS, clock)) {
    if (clock.monotonicMs() > endMs) throw new Error(failure);
  }
}

function refuse(message: string): never {
  throw new SkeinError('config-invalid', message);
}
