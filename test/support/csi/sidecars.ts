/**
 * Stand-ins for external-provisioner, -attacher and -resizer: their triggers, annotations, finalizers
 * and status writes, and the events of success. They read by GET instead of from caches.
 */

import {
  type Controller,
  VolumeCapability_AccessMode_Mode as MODE,
} from '../../../agents/node/pods/plugins/generated/csi.generated.ts';
import type { GrpcClient } from '../../../agents/node/pods/plugins/grpc.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { quantityOf, unitsOf } from '../../../src/resources/common/quantity.ts';
import type {
  PersistentVolumeClaim as Claim,
  CSINode,
  Node,
  StorageClass,
  PersistentVolume as Volume,
  VolumeAttachment,
} from '../../../src/resources/generated/kinds.ts';
import {
  CLAIMS,
  CONTENTS,
  call,
  control,
  ensure,
  ignoreNotFound,
  patch,
  patchFinalizer,
  pathOf,
  SNAPSHOTS,
  STORAGE,
  updateFinalizers,
  VOLUMES,
} from './api.ts';
import { recorder } from './events.ts';
import type { Content, Snapshot } from './snapshots.ts';

export type Sidecar = {
  readonly driver: string;
  readonly attaches: boolean;
  readonly csi: GrpcClient<typeof Controller>;
};

const ATTACHMENTS = `${STORAGE}/volumeattachments`;
const PROVISIONER_FINALIZER = 'external-provisioner.volume.kubernetes.io/finalizer';
const CLONING_FINALIZER = 'provisioner.storage.kubernetes.io/cloning-protection';
const PROVISIONED_BY = 'pv.kubernetes.io/provisioned-by';
const PRE_RESIZE = 'volume.alpha.kubernetes.io/pre-resize-capacity';
const NODE_ID = 'csi.alpha.kubernetes.io/node-id';

const bytesOf = (amounts?: Record<string, string>) =>
  BigInt(unitsOf(quantityOf(amounts?.['storage'])));
const volumeNamed = (name = '') => call<Volume>('GET', `${VOLUMES}/${name}`);

function capabilityOf({ spec }: Claim | Volume) {
  const mode = spec.accessModes?.includes('ReadWriteMany')
    ? MODE.MULTI_NODE_MULTI_WRITER
    : MODE.SINGLE_NODE_WRITER;
  const accessType =
    spec.volumeMode === 'Block'
      ? ({ case: 'block', value: {} } as const)
      : ({ case: 'mount', value: {} } as const);
  return { accessMode: { mode }, accessType };
}

async function driverOn(node: string, driver: string) {
  const { spec } = await call<CSINode>('GET', `${STORAGE}/csinodes/${node}`);
  const entry = spec.drivers?.find(({ name }) => name === driver);
  if (!entry) throw new Error(`CSINode ${node} does not contain driver ${driver}`);
  const { labels = {} } = (await call<Node>('GET', `/api/v1/nodes/${node}`)).metadata;
  return {
    nodeId: entry.nodeID,
    segments: Object.fromEntries((entry.topologyKeys ?? []).map((key) => [key, labels[key] ?? ''])),
  };
}

async function requireDetached(volume: string): Promise<void> {
  const { items = [] } = await call<{ items?: VolumeAttachment[] }>('GET', ATTACHMENTS);
  if (items.some(({ spec }) => spec.source.persistentVolumeName === volume))
    throw new Error(`${volume} is still attached`);
}

export function provisioner(sidecar: Sidecar): void {
  const { driver, csi } = sidecar;
  void control<Claim>(CLAIMS, async (claim) => {
    if (claim.metadata.annotations?.['volume.kubernetes.io/storage-provisioner'] !== driver) return;
    if (!claim.spec.volumeName) await provision(sidecar, claim);
  });
  void control<Volume>(VOLUMES, async ({ metadata, spec, status }) => {
    if (metadata.annotations?.[PROVISIONED_BY] !== driver || status?.phase !== 'Released') return;
    if (spec.persistentVolumeReclaimPolicy !== 'Delete') return;
    if (metadata.deletionTimestamp && !metadata.finalizers?.includes(PROVISIONER_FINALIZER)) return;
    if (sidecar.attaches) await requireDetached(metadata.name);
    await csi.deleteVolume({ volumeId: spec.csi?.volumeHandle ?? '' });
    await call('DELETE', pathOf(VOLUMES, metadata), { apiVersion: 'v1', kind: 'DeleteOptions' });
    const kept = metadata.finalizers?.filter((one) => one !== PROVISIONER_FINALIZER) ?? [];
    // The two forms of Go's two-way merge patch. `kept` may name a finalizer that is gone by now.
    const removal = {
      '$deleteFromPrimitiveList/finalizers': [PROVISIONER_FINALIZER],
      '$setElementOrder/finalizers': kept,
    };
    await patch('strategic', pathOf(VOLUMES, metadata), {
      metadata: kept.length > 0 ? removal : { finalizers: null },
    });
  });
}

async function provision({ driver, csi }: Sidecar, claim: Claim): Promise<void> {
  const record = recorder(driver, 'v1', 'PersistentVolumeClaim');
  const { namespace, name, uid, resourceVersion, annotations } = claim.metadata;
  const { accessModes, volumeMode, storageClassName, resources } = claim.spec;
  const storageClass = await call<StorageClass>(
    'GET',
    `${STORAGE}/storageclasses/${storageClassName}`,
  );
  const node = annotations?.['volume.kubernetes.io/selected-node'];
  if (!node && storageClass.volumeBindingMode === 'WaitForFirstConsumer') return;
  const preferred = node ? [{ segments: (await driverOn(node, driver)).segments }] : [];
  record(claim, 'Provisioning', `provisioning a volume for ${namespace}/${name}`);
  await protectSource(claim, true);
  const { volume } = await csi.createVolume({
    name: `pvc-${uid}`,
    capacityRange: { requiredBytes: bytesOf(resources?.requests) },
    volumeCapabilities: [capabilityOf(claim)],
    accessibilityRequirements: { preferred },
    ...(await contentSourceOf(claim)),
  });
  if (claim.spec.dataSource && !volume?.contentSource)
    throw new Error('the driver ignored the data source');
  const nodeSelectorTerms = (volume?.accessibleTopology ?? []).map(termOf);
  await protectSource(claim, false);
  await ensure(VOLUMES, {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: {
      name: `pvc-${uid}`,
      annotations: {
        [PROVISIONED_BY]: driver,
        'volume.kubernetes.io/provisioner-deletion-secret-name': '',
        'volume.kubernetes.io/provisioner-deletion-secret-namespace': '',
      },
      finalizers: [PROVISIONER_FINALIZER],
    },
    spec: {
      accessModes,
      volumeMode,
      storageClassName,
      capacity: resources?.requests,
      claimRef: {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        namespace,
        name,
        uid,
        resourceVersion,
      },
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy,
      mountOptions: storageClass.mountOptions,
      csi: {
        driver,
        volumeHandle: volume?.volumeId,
        volumeAttributes: {
          'storage.kubernetes.io/csiProvisionerIdentity': driver,
          ...volume?.volumeContext,
        },
        fsType:
          volumeMode === 'Block'
            ? undefined
            : storageClass.parameters?.['csi.storage.k8s.io/fstype'],
      },
      ...(nodeSelectorTerms.length > 0 && { nodeAffinity: { required: { nodeSelectorTerms } } }),
    },
  });
  record(claim, 'ProvisioningSucceeded', `provisioned pvc-${uid}`);
}

function termOf({ segments }: { segments: Record<string, string> }): object {
  const entries = Object.entries(segments);
  return {
    matchExpressions: entries.map(([key, value]) => ({ key, operator: 'In', values: [value] })),
  };
}

async function protectSource(
  { metadata: { namespace }, spec: { dataSource } }: Claim,
  wanted: boolean,
): Promise<void> {
  if (dataSource?.kind !== 'PersistentVolumeClaim') return;
  const path = pathOf(CLAIMS, { namespace, name: dataSource.name });
  await updateFinalizers(path, [CLONING_FINALIZER], wanted);
}

async function contentSourceOf({ metadata: { namespace }, spec: { dataSource } }: Claim) {
  if (dataSource === undefined) return {};
  const key = { namespace, name: dataSource.name };
  if (dataSource.kind === 'PersistentVolumeClaim') {
    const source = await call<Claim>('GET', pathOf(CLAIMS, key));
    const volumeId = (await volumeNamed(source.spec.volumeName)).spec.csi?.volumeHandle ?? '';
    return { volumeContentSource: { type: { case: 'volume', value: { volumeId } } } } as const;
  }
  const { status } = await call<Snapshot>('GET', pathOf(SNAPSHOTS, key));
  if (!status?.readyToUse) throw new Error(`snapshot ${key.name} is not ready`);
  const content = await call<Content>(
    'GET',
    `${CONTENTS}/${status.boundVolumeSnapshotContentName}`,
  );
  return {
    volumeContentSource: {
      type: { case: 'snapshot', value: { snapshotId: content.status?.snapshotHandle ?? '' } },
    },
  } as const;
}

/** external-provisioner's --enable-capacity, for the class that is named like the driver. */
export function capacity({ driver, csi }: Sidecar): void {
  void control<CSINode>(`${STORAGE}/csinodes`, async ({ metadata, spec }) => {
    if (!spec.drivers?.some(({ name }) => name === driver)) return;
    const { segments } = await driverOn(metadata.name, driver);
    const { availableCapacity } = await csi.getCapacity({ accessibleTopology: { segments } });
    await ensure(`${STORAGE}/namespaces/${process.env['NAMESPACE']}/csistoragecapacities`, {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'CSIStorageCapacity',
      metadata: {
        name: `csisc-${Object.values(segments)}`,
        labels: { 'csi.storage.k8s.io/drivername': driver },
      },
      storageClassName: driver,
      nodeTopology: { matchLabels: segments },
      capacity: String(availableCapacity),
    });
  });
}

export function attacher({ driver, csi }: Sidecar): void {
  const finalizer = `external-attacher/${driver.replaceAll('.', '-')}`;
  void control<VolumeAttachment>(ATTACHMENTS, async ({ metadata, spec, status }) => {
    if (spec.attacher !== driver) return;
    const path = pathOf(ATTACHMENTS, metadata);
    const volume = await volumeNamed(spec.source.persistentVolumeName);
    const volumeId = volume.spec.csi?.volumeHandle ?? '';
    if (metadata.deletionTimestamp) {
      await csi.controllerUnpublishVolume({
        volumeId,
        nodeId: metadata.annotations?.[NODE_ID] ?? '',
      });
      // The finalizer goes first, so the status patch usually finds no object.
      await patch('merge', path, { metadata: { finalizers: null } });
      await patch('merge', `${path}/status`, {
        status: { attached: false, attachmentMetadata: null },
      }).catch(ignoreNotFound);
    } else if (!status?.attached) {
      const { nodeId } = await driverOn(spec.nodeName, driver);
      await patchFinalizer(VOLUMES, volume, finalizer, true);
      await patch('merge', path, {
        metadata: { finalizers: [finalizer], annotations: { [NODE_ID]: nodeId } },
      });
      const { publishContext } = await csi.controllerPublishVolume({
        volumeId,
        nodeId,
        volumeCapability: capabilityOf(volume),
      });
      await patch('merge', `${path}/status`, {
        status: { attached: true, attachmentMetadata: publishContext },
      });
    }
  });
  void control<Volume>(VOLUMES, async (volume) => {
    if (!volume.metadata.deletionTimestamp) return;
    await requireDetached(volume.metadata.name);
    await patchFinalizer(VOLUMES, volume, finalizer, false);
  });
}

export function resizer({ driver, csi }: Sidecar): void {
  const record = recorder(`external-resizer ${driver}`, 'v1', 'PersistentVolumeClaim');
  void control<Claim>(CLAIMS, async (claim) => {
    const { spec, status } = claim;
    const wanted = spec.resources?.requests;
    if (status?.phase !== 'Bound') return;
    if (status.allocatedResourceStatuses?.['storage']?.startsWith('Node')) return;
    const volume = await volumeNamed(spec.volumeName);
    if (volume.spec.csi?.driver !== driver) return;
    const path = pathOf(VOLUMES, volume.metadata);
    if (bytesOf(wanted) <= bytesOf(status.capacity)) {
      if (volume.metadata.annotations?.[PRE_RESIZE])
        await patch('strategic', path, { metadata: { annotations: { [PRE_RESIZE]: null } } });
      return;
    }
    const resizing = await markResize(claim, 'ControllerResizeInProgress', 'Resizing');
    record(claim, 'Resizing', `resizing ${spec.volumeName}`);
    await csi.controllerExpandVolume({
      volumeId: volume.spec.csi.volumeHandle,
      capacityRange: { requiredBytes: bytesOf(wanted) },
    });
    await patch('strategic', path, {
      metadata: { annotations: { [PRE_RESIZE]: status.capacity?.['storage'] } },
      spec: { capacity: wanted },
    });
    await markResize(resizing, 'NodeResizePending', 'FileSystemResizePending');
    record(claim, 'FileSystemResizeRequired', 'the node has to resize the file system');
  });
}

function markResize(
  { metadata, spec, status }: Claim,
  storage: string,
  type: string,
): Promise<Claim> {
  const types = status?.conditions?.map((one) => one.type);
  const order = types && [...new Set([...types, type])].map((type) => ({ type }));
  const lastTransitionTime = isoSeconds(Date.now());
  return patch('strategic', `${pathOf(CLAIMS, metadata)}/status`, {
    metadata: { resourceVersion: metadata.resourceVersion },
    status: {
      '$setElementOrder/conditions': order,
      allocatedResources: spec.resources?.requests,
      allocatedResourceStatuses: { storage },
      conditions: [{ type, status: 'True', lastProbeTime: null, lastTransitionTime }],
    },
  });
}
