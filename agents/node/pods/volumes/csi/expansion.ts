/** The node's part of a volume expansion, after external-resizer has expanded the PersistentVolume. */

import {
  compareQuantities,
  quantityOf,
  unitsOf,
} from '../../../../../src/resources/common/quantity.ts';
import type { PersistentVolumeClaim } from '../../../../common/kinds.ts';
import { Code, grpcMessageOf } from '../../plugins/grpc-error.ts';
import { awaitsNode, ResizeProgress } from '../resize-progress.ts';
import { secretsOf } from './credentials.ts';
import { isFinalError } from './drivers.ts';
import type { OperationDeps } from './operations.ts';
import type { VolumeRecord } from './records.ts';
import { type CsiMount, capabilityOf } from './requests.ts';

const NOT_REQUIRED = 'volume.kubernetes.io/node-expansion-not-required';
/** After an error with one of these codes, a retry with the same size cannot succeed. */
const INFEASIBLE: readonly Code[] = [Code.InvalidArgument, Code.OutOfRange, Code.NotFound];

/**
 * `finish`: expand and update the claim. `follow`: another node has finished a ReadWriteMany claim,
 * and this one expands its own mount. `sizes`: of the PersistentVolume, and of this node's mount. Pure.
 */
export function decideExpansion(
  claim: PersistentVolumeClaim,
  sizes: { readonly volume: string | undefined; readonly mounted: string | undefined },
): 'finish' | 'follow' | undefined {
  const exceeds = (size: string | undefined) =>
    compareQuantities(quantityOf(sizes.volume), quantityOf(size)) > 0;
  if (exceeds(claim.status?.capacity?.['storage'])) return awaitsNode(claim) ? 'finish' : undefined;
  const isShared = claim.spec.accessModes?.includes('ReadWriteMany');
  const isRequired = claim.metadata.annotations?.[NOT_REQUIRED] === undefined;
  return isShared && isRequired && exceeds(sizes.mounted) ? 'follow' : undefined;
}

/** The current claim of a mounted PersistentVolume. */
export function claimOf(
  { client }: OperationDeps,
  { persistent }: CsiMount,
): PersistentVolumeClaim | undefined {
  const { namespace, name = '' } = persistent?.spec.claimRef ?? {};
  return client.informer('PersistentVolumeClaim').get({ namespace, name });
}

/**
 * Expands a published volume if that is due. The caller holds the volume's lock, and retries if
 * this rejects. Returns `in-use` if the driver cannot expand a volume that is in use; the next
 * attempt is then made at the next mount.
 */
export async function maybeExpand(
  deps: OperationDeps,
  record: VolumeRecord,
  mount: CsiMount,
): Promise<'in-use' | undefined> {
  const claim = claimOf(deps, mount);
  const volume = deps.client.informer('PersistentVolume').get({ name: mount.name });
  if (!claim || !volume || mount.readOnly) return;
  const storage = volume.spec.capacity?.['storage'];
  const role = decideExpansion(claim, { volume: storage, mounted: record.capacity });
  if (role === undefined) return;
  const driver = deps.drivers.get(record.driver);
  const progress = new ResizeProgress(deps, mount, role === 'finish' ? claim : undefined);
  await progress.start();
  try {
    const request = {
      volumeId: record.volumeHandle,
      volumePath: mount.targetPath,
      stagingTargetPath: record.stagingPath ?? '',
      capacityRange: { requiredBytes: BigInt(unitsOf(quantityOf(storage))) },
      volumeCapability: capabilityOf(mount, driver),
      secrets: secretsOf(deps, volume.spec.csi?.nodeExpandSecretRef),
    };
    if (driver.can('EXPAND_VOLUME'))
      await driver.call((node, options) => node.nodeExpandVolume(request, options));
  } catch (error) {
    const code = isFinalError(error) ? error.code : undefined;
    const failure = code !== undefined && INFEASIBLE.includes(code) ? 'infeasible' : 'final';
    await progress.fail(grpcMessageOf(error), code === undefined ? 'uncertain' : failure);
    if (code === Code.FailedPrecondition) return 'in-use';
    throw error;
  }
  record.capacity = storage;
  await deps.records.save(record);
  await progress.finish(storage);
  return undefined;
}
