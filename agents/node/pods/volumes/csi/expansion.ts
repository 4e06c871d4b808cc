/** The node's part of a volume expansion, after external-resizer has expanded the PersistentVolume. */

import { Code } from '@connectrpc/connect';
import { isoSeconds } from '../../../../../src/lib/iso-seconds.ts';
import { findCondition, hasCondition } from '../../../../../src/resources/common/conditions.ts';
import {
  compareQuantities,
  quantityOf,
  unitsOf,
} from '../../../../../src/resources/common/quantity.ts';
import type { PersistentVolumeClaim } from '../../../../common/kinds.ts';
import { type EventText, podSubject } from '../../common/events.ts';
import { grpcMessageOf } from '../../plugins/grpc.ts';
import { secretsOf } from './credentials.ts';
import { isFinalError } from './drivers.ts';
import type { OperationDeps } from './operations.ts';
import type { VolumeRecord } from './records.ts';
import { type CsiMount, capabilityOf } from './requests.ts';

const NOT_REQUIRED = 'volume.kubernetes.io/node-expansion-not-required';
const RESIZE_CONDITIONS = [
  'Resizing',
  'FileSystemResizePending',
  'ControllerResizeError',
  'NodeResizeError',
];
/** After an error with one of these codes, a retry with the same size cannot succeed. */
const INFEASIBLE: readonly Code[] = [Code.InvalidArgument, Code.OutOfRange, Code.NotFound];

/** True if the resizer has handed over to a node. Older resizers only set the condition. */
export function awaitsNode(claim: PersistentVolumeClaim): boolean {
  const state = claim.status?.allocatedResourceStatuses?.['storage'];
  if (state !== undefined) return state === 'NodeResizePending' || state === 'NodeResizeInProgress';
  return hasCondition(claim, 'FileSystemResizePending');
}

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
  const progress = new Progress(deps, mount, role === 'finish' ? claim : undefined);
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
    await progress.fail(error);
    if (isFinalError(error) && error.code === Code.FailedPrecondition) return 'in-use';
    throw error;
  }
  record.capacity = storage;
  await deps.records.save(record);
  await progress.finish(storage);
  return undefined;
}

/** Reports an expansion in events, and in the status of `claim` if there is one. */
class Progress {
  readonly #deps: OperationDeps;
  readonly #mount: CsiMount;
  #claim: PersistentVolumeClaim | undefined;

  constructor(deps: OperationDeps, mount: CsiMount, claim: PersistentVolumeClaim | undefined) {
    this.#deps = deps;
    this.#mount = mount;
    this.#claim = claim;
  }

  async start(): Promise<void> {
    if (this.#state() !== 'NodeResizePending') return;
    await this.#patch({ allocatedResourceStatuses: { storage: 'NodeResizeInProgress' } });
  }

  async fail(error: unknown): Promise<void> {
    const message = `MountVolume.NodeExpandVolume failed for volume "${this.#mount.name}" : ${grpcMessageOf(error)}`;
    this.#tell({ type: 'Warning', reason: 'VolumeResizeFailed', message });
    // An older resizer (no allocatedResourceStatuses) would never clear the fields set below.
    if (!isFinalError(error) || this.#state() === undefined) return;
    const type = 'NodeResizeError';
    const earlier = findCondition(this.#claim, type);
    const lastTransitionTime = earlier?.lastTransitionTime ?? isoSeconds(this.#deps.clock.nowMs());
    await this.#patch({
      conditions: [{ type, status: 'True', message, lastTransitionTime }],
      ...(INFEASIBLE.includes(error.code) && {
        allocatedResourceStatuses: { storage: 'NodeResizeInfeasible' },
      }),
    });
  }

  async finish(storage: string | undefined): Promise<void> {
    if (!this.#claim) return;
    const over = this.#claim.status?.conditions?.filter(({ type }) =>
      RESIZE_CONDITIONS.includes(type),
    );
    await this.#patch({
      capacity: { storage },
      allocatedResourceStatuses: { storage: null },
      conditions: over?.map(({ type }) => ({ type, $patch: 'delete' })) ?? [],
    });
    const message = `MountVolume.NodeExpandVolume succeeded for volume "${this.#mount.name}" ${this.#deps.nodeName}`;
    this.#tell({ type: 'Normal', reason: 'FileSystemResizeSuccessful', message });
  }

  #state(): string | undefined {
    return this.#claim?.status?.allocatedResourceStatuses?.['storage'];
  }

  async #patch(status: object): Promise<void> {
    const { namespace, name = '', resourceVersion } = this.#claim?.metadata ?? {};
    const patch = { type: 'strategic', body: { metadata: { resourceVersion }, status } } as const;
    this.#claim = await this.#deps.client.patch(
      'PersistentVolumeClaim',
      { namespace, name },
      patch,
      { subresource: 'status' },
    );
  }

  #tell(event: EventText): void {
    const { events } = this.#deps;
    events.record(podSubject(this.#mount.pod), event);
    if (!this.#claim) return;
    events.record(
      { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: this.#claim.metadata },
      event,
    );
  }
}
