/** The spec of a replicated volume, from a claim and the parameters of its StorageClass. Pure. */

import { goDurationMs } from '../../../lib/duration.ts';
import { fieldErrorsMessage, forbidden, invalid, notSupported } from '../../common/field-errors.ts';
import { parseQuantity, unitsOf } from '../../common/quantity.ts';
import { KEEP_PARAMETER, KEEP_RULE, parseKeepMs } from '../../core/volumes/retention.ts';
import { requestedStorage } from '../../core/volumes/storage.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';
import { FILE_SYSTEMS, SIZE_BYTES_MAX, SIZE_UNIT_BYTES } from './limits.ts';
import type { FileSystemType, VolumeSpec } from './replicated-volume.ts';

export type SpecOutcome =
  | { readonly kind: 'spec'; readonly spec: VolumeSpec }
  | { readonly kind: 'refused'; readonly message: string };

/** The size of the smallest volume with each file system. */
export const SIZE_BYTES_MIN: Readonly<Record<FileSystemType, number>> = {
  xfs: 300 * SIZE_UNIT_BYTES,
  ext4: 16 * SIZE_UNIT_BYTES,
};

const CSI_FS_TYPE = 'csi.storage.k8s.io/fstype';
const PARAMETERS = [
  'fsType',
  CSI_FS_TYPE,
  'rebuildRate',
  'replaceAfter',
  'scrubInterval',
  KEEP_PARAMETER,
];
const DURATION_SECONDS_MAX = 8760 * 3600;
/** Mount options with which fsync would return before the copies have flushed. */
const WITHOUT_FLUSHES = /(^|,)(nobarrier|barrier=0)(,|$)/;

/** The spec of the claim's volume, without `source`; or why there can be none, with the remedy. */
export function specFor(claim: PersistentVolumeClaim, storageClass: StorageClass): SpecOutcome {
  const message = whyNotOfClass(storageClass) ?? whyNotForClaim(claim);
  if (message !== undefined) return { kind: 'refused', message };
  const { namespace = '', name, uid = '' } = claim.metadata;
  const { mountOptions = [] } = storageClass;
  const wantedBytes = requestedBytes(claim);
  const fsType = fsTypeOf(storageClass) ?? defaultFsType(wantedBytes);
  const scrubInterval = storageClass.parameters?.['scrubInterval'];
  const spec: VolumeSpec = {
    sizeBytes: Math.max(wantedBytes, SIZE_BYTES_MIN[fsType]),
    fsType,
    ...(mountOptions.length > 0 && { mountOptions }),
    rebuildBytesPerSecond: rebuildRateOf(storageClass),
    replaceAfterSeconds: replaceAfterOf(storageClass),
    ...(scrubInterval !== undefined && { scrubIntervalSeconds: secondsOf(scrubInterval) }),
    owner: { kind: 'PersistentVolumeClaim', namespace, name, uid },
  };
  return { kind: 'spec', spec };
}

/** The file system of a volume whose class names none: xfs, unless the volume is too small for it. */
export function defaultFsType(sizeBytes: number): FileSystemType {
  return sizeBytes >= SIZE_BYTES_MIN.xfs ? 'xfs' : 'ext4';
}

/** The file system that a class names, if it is a supported one. */
export function fsTypeOf({ parameters = {} }: StorageClass): FileSystemType | undefined {
  const named = parameters['fsType'] ?? parameters[CSI_FS_TYPE];
  return FILE_SYSTEMS.find((one) => one === named);
}

/** The storage that a claim requests, rounded up to SIZE_UNIT_BYTES. */
export function requestedBytes(claim: PersistentVolumeClaim): number {
  return Math.ceil(unitsOf(requestedStorage(claim)) / SIZE_UNIT_BYTES) * SIZE_UNIT_BYTES;
}

/** Validates the parameters and mount options of a StorageClass of replicated volumes. */
export function classErrors(storageClass: StorageClass): FieldError[] {
  const { parameters = {}, mountOptions = [] } = storageClass;
  return [
    ...Object.entries(parameters).flatMap((entry) => parameterError(storageClass, ...entry) ?? []),
    ...mountOptionErrors(mountOptions),
  ];
}

/** The mount options that a replicated volume refuses. */
export function mountOptionErrors(mountOptions: readonly string[]): FieldError[] {
  const unsafe = 'acknowledged writes could be lost with it; remove it';
  return mountOptions.flatMap((option, index) =>
    WITHOUT_FLUSHES.test(option) ? invalid(`mountOptions[${index}]`, option, unsafe) : [],
  );
}

function parameterError(given: StorageClass, name: string, value: string): FieldError | undefined {
  const field = `parameters[${name}]`;
  const unless = (isValid: boolean, detail: string) =>
    isValid ? undefined : invalid(field, value, detail);
  switch (name) {
    case 'fsType':
    case CSI_FS_TYPE:
      return FILE_SYSTEMS.some((one) => one === value)
        ? unless(value === fsTypeOf(given), 'differs from fsType; set only one of them')
        : notSupported(field, value, FILE_SYSTEMS);
    case 'rebuildRate': {
      const rate = rebuildRateOf(given);
      const isValid = rate >= SIZE_UNIT_BYTES && rate <= SIZE_BYTES_MAX;
      return unless(isValid, 'must be the bytes per second, from 1Mi to 1Ti, such as 50Mi');
    }
    case 'replaceAfter': {
      const seconds = replaceAfterOf(given);
      const isValid = seconds >= 1 && seconds <= DURATION_SECONDS_MAX;
      return unless(isValid, 'must be a duration from 1s to 8760h, such as 10m');
    }
    case 'scrubInterval': {
      const seconds = secondsOf(value);
      const isValid =
        goDurationMs(value) === 0 || (seconds >= 60 && seconds <= DURATION_SECONDS_MAX);
      return unless(isValid, 'must be a duration from 1m to 8760h, such as 168h, or 0 for none');
    }
    case KEEP_PARAMETER:
      return unless(parseKeepMs(value) !== undefined, `must be ${KEEP_RULE}`);
    default:
      return forbidden(
        field,
        `replicated volumes have only the parameters ${PARAMETERS.join(', ')}`,
      );
  }
}

/** In bytes per second; 0 if it is malformed. */
function rebuildRateOf({ parameters }: StorageClass): number {
  const rate = parseQuantity(parameters?.['rebuildRate'] ?? '50Mi');
  return rate === undefined ? 0 : unitsOf(rate);
}

function replaceAfterOf({ parameters }: StorageClass): number {
  return secondsOf(parameters?.['replaceAfter'] ?? '10m');
}

/** In whole seconds; 0 if it is malformed. */
function secondsOf(duration: string): number {
  const ms = goDurationMs(duration);
  return typeof ms === 'number' ? Math.floor(ms / 1000) : 0;
}

/** Validates the class again, because a member that runs release 0.3.0 stores classes unchecked. */
function whyNotOfClass(storageClass: StorageClass): string | undefined {
  const errors = classErrors(storageClass);
  if (errors.length === 0) return undefined;
  return `the StorageClass "${storageClass.metadata.name}" is invalid: ${fieldErrorsMessage(errors)}`;
}

/**
 * Why a replicated volume cannot serve this claim. The spec of a pending claim is immutable, so
 * each message advises creating the claim again.
 */
function whyNotForClaim(claim: PersistentVolumeClaim): string | undefined {
  const { accessModes = [], volumeMode, selector, volumeAttributesClassName } = claim.spec;
  const shared = accessModes.find((mode) => mode.endsWith('Many'));
  if (shared !== undefined) {
    return `spec.accessModes: a replicated volume is mounted on one node at a time, so it cannot be ${shared}; create the claim again with ReadWriteOnce or ReadWriteOncePod`;
  }
  if (volumeMode === 'Block') {
    return 'spec.volumeMode: a replicated volume cannot be a raw block device; create the claim again with Filesystem';
  }
  if (selector !== undefined) {
    return 'spec.selector: a claim with a selector can only bind an existing volume; create the claim again without it to get a new one';
  }
  if (volumeAttributesClassName) {
    return 'spec.volumeAttributesClassName: a replicated volume has no attributes to set; create the claim again without it';
  }
  if (requestedBytes(claim) > SIZE_BYTES_MAX) {
    return 'spec.resources.requests.storage: a replicated volume holds at most 1Ti; create the claim again with less';
  }
  return undefined;
}
