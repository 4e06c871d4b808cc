/** Creates the ReplicatedVolume of a claim, and later its PersistentVolume. */

import type { PersistentVolumeClaim, StorageClass } from '../../../../../agents/common/kinds.ts';
import type { Client, KindMap } from '../../../../client/types.ts';
import {
  PROVISIONED_BY,
  PROVISIONER_FINALIZER,
  storageClassOf,
} from '../../../../resources/core/volumes/storage.ts';
import {
  requestedBytes,
  SIZE_BYTES_MIN,
  type SpecOutcome,
  specFor,
} from '../../../../resources/storage/replicated/parameters.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { type SnapshotSource, sourceOfSnapshot } from '../snapshots/snapshot-source.ts';
import { type Note, normal, warning } from './facts.ts';
import {
  type Context,
  classOf,
  FINALIZER,
  PROVISIONING,
  pendingClaimOf,
  persistentVolumesOf,
  volumeNameOf,
  volumesOf,
} from './objects.ts';
import { formatSize } from './placement.ts';

type DataSource = NonNullable<PersistentVolumeClaim['spec']['dataSourceRef']>;

/** Creates what the claim of the volume `name` needs next. Resolves to the event for that, if any. */
export async function provision(context: Context, name: string): Promise<Note | undefined> {
  const { client, clusterId } = context;
  const claim = pendingClaimOf(client, name);
  if (claim === undefined || persistentVolumesOf(client, name).length > 0) return undefined;
  const refusal = (why: string) =>
    warning(
      'ProvisioningFailed',
      `failed to provision volume with StorageClass "${storageClassOf(claim) ?? ''}": ${why}`,
    );
  const storageClass = classOf(client, name);
  // The claim's author can set the provisioner annotation on a claim of any class. So check the
  // class itself, or the claim could bypass the quota of the replicated class.
  if (storageClass?.provisioner !== REPLICATED_DRIVER) {
    return refusal(`no StorageClass of this name has the provisioner ${REPLICATED_DRIVER}`);
  }
  const volume = volumesOf(client).get({ name });
  if (volume !== undefined) {
    if (!volume.status?.isProvisioned || volume.metadata.deletionTimestamp) return undefined;
    await client.create('PersistentVolume', persistentVolumeFor(volume, claim, storageClass));
    return normal('ProvisioningSucceeded', `Successfully provisioned volume ${name}`);
  }
  if (client.definitionOutlines().get({ name: REPLICATED_VOLUMES }) === undefined) {
    return refusal('replicated volumes need feature level 4; finish the upgrade of all nodes');
  }
  const outcome = specWithSource(client, claim, storageClass);
  if (outcome.kind === 'refused') return refusal(outcome.message);
  const created: ReplicatedVolume = {
    apiVersion: 'skein.io/v1',
    kind: 'ReplicatedVolume',
    metadata: { name, annotations: { [PROVISIONING]: clusterId }, finalizers: [FINALIZER] },
    spec: outcome.spec,
  };
  await client.create(REPLICATED_VOLUMES, created);
  return normal('Provisioning', `Creating two copies of ${formatSize(outcome.spec.sizeBytes)}`);
}

function specWithSource(
  client: Client,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
): SpecOutcome {
  const outcome = specFor(claim, storageClass);
  const named = claim.spec.dataSourceRef ?? claim.spec.dataSource;
  if (outcome.kind === 'refused' || named === undefined) return outcome;
  const refused = (message: string): SpecOutcome => ({ kind: 'refused', message });
  const found = findSource(client, claim.metadata.namespace ?? '', named);
  if (found.kind === 'unavailable') return refused(`spec.dataSource: ${found.reason}`);
  const source = volumesOf(client).get({ name: found.volume });
  if (source === undefined || source.metadata.deletionTimestamp) {
    return refused(`spec.dataSource: the volume of "${named.name}" has been deleted`);
  }
  const { fsType } = source.spec;
  const sizeBytes = Math.max(requestedBytes(claim), SIZE_BYTES_MIN[fsType]);
  const sourceBytes = Math.max(source.spec.sizeBytes, source.status?.deviceBytes ?? 0);
  if (sizeBytes < sourceBytes) {
    return refused(
      `spec.resources.requests.storage: request at least ${formatSize(sourceBytes)}, the size of "${named.name}"`,
    );
  }
  return { kind: 'spec', spec: { ...outcome.spec, sizeBytes, fsType, source: found.volume } };
}

function findSource(client: Client, namespace: string, named: DataSource): SnapshotSource {
  const { apiGroup, kind, name } = named;
  const unavailable = (reason: string): SnapshotSource => ({ kind: 'unavailable', reason });
  if (named.namespace && named.namespace !== namespace) {
    return unavailable('the source must be in the namespace of the claim');
  }
  if (kind === 'VolumeSnapshot' && apiGroup === 'snapshot.storage.k8s.io') {
    return sourceOfSnapshot(client, namespace, name);
  }
  if (kind !== 'PersistentVolumeClaim' || apiGroup) {
    return unavailable(
      `the kind ${kind} is not supported; name a PersistentVolumeClaim or a VolumeSnapshot`,
    );
  }
  const claim = client.informer('PersistentVolumeClaim').get({ namespace, name });
  if (claim === undefined) return unavailable(`the claim "${name}" does not exist`);
  if (claim.metadata.deletionTimestamp) return unavailable(`the claim "${name}" is being deleted`);
  if (claim.status?.phase !== 'Bound') return unavailable(`the claim "${name}" is not bound yet`);
  const volume = volumeNameOf(client, claim);
  if (volume !== undefined) return { kind: 'ready', volume };
  return unavailable(
    `the claim "${name}" has no replicated volume; copy its files with a pod that mounts both claims`,
  );
}

function persistentVolumeFor(
  { metadata, spec }: ReplicatedVolume,
  claim: PersistentVolumeClaim,
  storageClass: StorageClass,
): KindMap['PersistentVolume'] {
  const { namespace, name, uid } = claim.metadata;
  return {
    metadata: {
      name: metadata.name,
      annotations: { [PROVISIONED_BY]: REPLICATED_DRIVER },
      finalizers: [PROVISIONER_FINALIZER],
    },
    spec: {
      accessModes: claim.spec.accessModes,
      capacity: { storage: formatSize(spec.sizeBytes) },
      claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace, name, uid },
      csi: { driver: REPLICATED_DRIVER, volumeHandle: metadata.name, fsType: spec.fsType },
      ...(spec.mountOptions && { mountOptions: [...spec.mountOptions] }),
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy ?? 'Delete',
      storageClassName: storageClass.metadata.name,
      volumeMode: 'Filesystem',
    },
  };
}
