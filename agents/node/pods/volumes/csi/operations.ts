/** Stage, publish and their undoing. The caller holds the volume's lock. */

import { hasCode } from '../../../../../src/lib/errors.ts';
import { attachmentName } from '../../../../../src/resources/storage/csi-volumes.ts';
import type { CSIDriver } from '../../../../common/kinds.ts';
import { uidOf } from '../../common/pod-spec.ts';
import { performInSubprocess } from '../file-work.ts';
import { secretsOf, tokenEntryOf } from './credentials.ts';
import { type Drivers, isFinalError } from './drivers.ts';
import { isMountPoint, preparePath, removePath } from './kubelet-dir.ts';
import type { Publication, Records, VolumeRecord } from './records.ts';
import {
  type CsiMount,
  capabilityOf,
  fsGroupOf,
  lifecycleModeOf,
  volumeContextOf,
} from './requests.ts';
import type { CsiDeps } from './types.ts';

export type OperationDeps = CsiDeps & { readonly drivers: Drivers; readonly records: Records };

const LARGE_VOLUME_MS = 6 * 3_600_000;

/** The CSIDriver object of the volume's driver, which is optional. */
export function driverObjectOf({ client }: CsiDeps, { source }: CsiMount): CSIDriver | undefined {
  return client.informer('CSIDriver').get({ name: source.driver });
}

/** True if the publication was completed, and no reboot has undone it. */
export async function isPublished(publication: Publication | undefined): Promise<boolean> {
  return publication?.complete === true && (await isMountPoint(publication.targetPath));
}

/** Stages the volume, if the driver has that step and no other pod has the volume mounted. */
export async function stage(
  deps: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
): Promise<void> {
  const driver = deps.drivers.get(record.driver);
  if (!mount.persistent || !driver.can('STAGE_UNSTAGE_VOLUME')) return;
  const isFirst = record.stagingPath === undefined;
  for (const other of record.publications) if (!isFirst && (await isPublished(other))) return;
  const secrets = secretsOf(deps, mount.source.nodeStageSecretRef);
  record.stagingPath ??= mount.stagingPath;
  const path = record.stagingPath;
  await deps.records.save(record);
  const data = mount.isBlock
    ? undefined
    : { driverName: record.driver, volumeHandle: record.volumeHandle };
  await preparePath(deps.kubeletDir, path, { data, withItself: true });
  const request = {
    ...commonFields(deps, record, mount),
    secrets,
    volumeContext: mount.source.volumeAttributes ?? {},
  };
  try {
    await driver.call((node, options) => node.nodeStageVolume(request, options));
  } catch (error) {
    if (isFirst && isFinalError(error) && !(await isMountPoint(path)))
      await forgetStaging(deps, record, path);
    throw error;
  }
}

/** Publishes the volume for a pod and applies its fsGroup. `signal` fires when the pod is released. */
export async function publish(
  deps: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
  signal: AbortSignal,
): Promise<void> {
  const { targetPath, pod } = mount;
  const send = await preparePublish(deps, record, mount);
  // If the pod was released meanwhile, stop here: nothing would undo a new publication.
  signal.throwIfAborted();
  const earlier = record.publications.find((one) => one.targetPath === targetPath);
  const { namespace = '', name } = pod.metadata;
  const publication = earlier ?? {
    pod: { namespace, name, uid: uidOf(pod) },
    targetPath,
    complete: false,
  };
  if (!earlier) record.publications.push(publication);
  publication.complete = false;
  await deps.records.save(record);
  await preparePath(deps.kubeletDir, targetPath, {
    data: volumeDataOf(deps, mount),
    withItself: false,
  });
  try {
    await send();
  } catch (error) {
    if (!earlier && isFinalError(error) && !(await isMountPoint(targetPath)))
      await forgetPublication(deps, record, publication);
    throw error;
  }
  await applyFsGroup(deps, mount, signal);
  publication.complete = true;
  await deps.records.save(record);
}

/** Repeats NodePublishVolume with current Secrets and tokens, for CSIDriver.spec.requiresRepublish. */
export async function republish(
  deps: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
): Promise<void> {
  const send = await preparePublish(deps, record, mount);
  await send();
  // The driver of an inline volume may have replaced its files.
  if (!mount.persistent) await applyFsGroup(deps, mount, deps.signal);
}

/** Undoes a publication, complete or not. */
export async function unpublish(
  deps: OperationDeps,
  record: VolumeRecord,
  publication: Publication,
): Promise<void> {
  const request = { volumeId: record.volumeHandle, targetPath: publication.targetPath };
  await deps.drivers
    .get(record.driver)
    .call((node, options) => node.nodeUnpublishVolume(request, options));
  await forgetPublication(deps, record, publication);
}

/** Unstages a volume without publications, and removes its record. */
export async function unstage(deps: OperationDeps, record: VolumeRecord): Promise<void> {
  const { volumeHandle: volumeId, stagingPath: stagingTargetPath } = record;
  if (stagingTargetPath !== undefined) {
    await deps.drivers
      .get(record.driver)
      .call((node, options) => node.nodeUnstageVolume({ volumeId, stagingTargetPath }, options));
    await removePath(deps.kubeletDir, stagingTargetPath);
  }
  await deps.records.remove(record);
}

/** Builds the request, which can fail without an effect; the returned function sends it. */
async function preparePublish(
  deps: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
): Promise<() => Promise<unknown>> {
  const driver = deps.drivers.get(record.driver);
  const object = driverObjectOf(deps, mount);
  const tokens = await tokenEntryOf(deps, mount.pod, object);
  const inSecrets = object?.spec.serviceAccountTokenInSecrets === true;
  const request = {
    ...commonFields(deps, record, mount),
    targetPath: mount.targetPath,
    readonly: mount.readOnly,
    secrets: { ...secretsOf(deps, mount.source.nodePublishSecretRef), ...(inSecrets && tokens) },
    volumeContext: { ...volumeContextOf(mount, object), ...(!inSecrets && tokens) },
  };
  return () => driver.call((node, options) => node.nodePublishVolume(request, options));
}

function commonFields(
  { client, drivers, nodeName }: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
) {
  const attachment = client
    .informer('VolumeAttachment')
    .get({ name: attachmentName(record, nodeName) });
  return {
    volumeId: record.volumeHandle,
    stagingTargetPath: record.stagingPath ?? '',
    publishContext: attachment?.status?.attachmentMetadata ?? {},
    volumeCapability: capabilityOf(mount, drivers.get(record.driver)),
  };
}

function volumeDataOf({ nodeName }: CsiDeps, mount: CsiMount): object | undefined {
  if (mount.isBlock) return undefined;
  return {
    specVolID: mount.name,
    driverName: mount.source.driver,
    volumeHandle: mount.source.volumeHandle,
    nodeName,
    attachmentID: attachmentName(mount.source, nodeName),
    volumeLifecycleMode: lifecycleModeOf(mount),
  };
}

async function applyFsGroup(
  deps: OperationDeps,
  mount: CsiMount,
  signal: AbortSignal,
): Promise<void> {
  const group = fsGroupOf(
    mount,
    driverObjectOf(deps, mount),
    deps.drivers.get(mount.source.driver),
  );
  if (group === undefined) return;
  const work = { kind: 'local-volume', path: mount.targetPath, group } as const;
  const problem = await deps.files.work(work, signal).catch((error: unknown) => {
    if (!mount.persistent || !hasCode(error, 'deadline-exceeded')) throw error;
    // A large volume would time out at every attempt. Continue with a long deadline, outside the
    // per-server queue of `UserFiles`.
    const backend = mount.source.driver;
    return performInSubprocess(work, { backend, deadlineMs: LARGE_VOLUME_MS, signal });
  });
  if (problem !== undefined) throw new Error(`applying fsGroup: ${problem}`);
}

async function forgetStaging(
  deps: OperationDeps,
  record: VolumeRecord,
  path: string,
): Promise<void> {
  await removePath(deps.kubeletDir, path);
  record.stagingPath = undefined;
  await deps.records.save(record);
}

async function forgetPublication(
  deps: OperationDeps,
  record: VolumeRecord,
  publication: Publication,
): Promise<void> {
  await removePath(deps.kubeletDir, publication.targetPath);
  record.publications = record.publications.filter((one) => one !== publication);
  await deps.records.save(record);
}
