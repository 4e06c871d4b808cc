/**
 * Validation of PersistentVolumeClaim updates: the spec is immutable, except for larger requests;
 * and of the status of a resize.
 */

import { sameMeaning } from '../../../common/equality.ts';
import { forbidden, immutable, invalid, notSupported } from '../../../common/field-errors.ts';
import { labelKeyProblems } from '../../../common/names-validation.ts';
import { compareQuantities, quantityOf } from '../../../common/quantity.ts';
import { isNative } from '../../../common/resource-names.ts';
import type { PersistentVolumeClaim } from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { CLASS_ANNOTATION, requestedStorage } from '../storage.ts';
import { validateAmount } from './volume-modes.ts';

/** Values of `allocatedResourceStatuses`. */
const RESIZE_STATUSES = [
  'ControllerResizeInProgress',
  'ControllerResizeInfeasible',
  'NodeResizeInProgress',
  'NodeResizeInfeasible',
  'NodeResizePending',
];

/** Validates an update: `volumeName` may be set, and a bound claim may be expanded. */
export function validatePersistentVolumeClaimUpdate(
  claim: PersistentVolumeClaim,
  old: PersistentVolumeClaim,
): FieldError[] {
  const errors = classErrors(claim, old);
  if (!sameMeaning(fixedPart(claim, old), fixedPart(old, old))) {
    const why =
      'spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';
    errors.push(forbidden('spec', why));
  }
  const size = requestedStorage(claim);
  if (compareQuantities(size, requestedStorage(old)) < 0) {
    const held = quantityOf(old.status?.capacity?.['storage']);
    if (compareQuantities(size, held) <= 0) {
      const at = 'spec.resources.requests.storage';
      errors.push(forbidden(at, 'field can not be less than status.capacity'));
    }
  }
  const { volumeMode } = claim.spec;
  if (volumeMode !== old.spec.volumeMode) errors.push(immutable('volumeMode', volumeMode));
  return [...errors, ...attributesErrors(claim, old)];
}

/** Validates a claim's status. */
export function validateClaimStatus({ status = {} }: PersistentVolumeClaim): FieldError[] {
  const { capacity = {}, allocatedResources = {}, allocatedResourceStatuses = {} } = status;
  const errors = Object.entries(capacity).flatMap(([name, amount]) =>
    validateAmount(amount, `status.capacity[${name}]`),
  );
  for (const [name, state] of Object.entries(allocatedResourceStatuses)) {
    const at = 'status.allocatedResourceStatuses';
    errors.push(...allocatedNameErrors(name, at));
    if (!RESIZE_STATUSES.includes(state)) errors.push(notSupported(at, name, RESIZE_STATUSES));
  }
  for (const [name, amount] of Object.entries(allocatedResources)) {
    const at = 'status.allocatedResources';
    const wrongNames = allocatedNameErrors(name, at);
    errors.push(...(wrongNames.length > 0 ? wrongNames : validateAmount(amount, `${at}[${name}]`)));
  }
  return errors;
}

/**
 * The storage class may move from the beta annotation to `storageClassName`; it cannot change
 * otherwise.
 */
function classErrors(claim: PersistentVolumeClaim, old: PersistentVolumeClaim): FieldError[] {
  const before = old.metadata.annotations?.[CLASS_ANNOTATION];
  const after = claim.metadata.annotations?.[CLASS_ANNOTATION];
  const isMoved = after === undefined && claim.spec.storageClassName === before;
  if (before === after || isMoved) return [];
  return [immutable(`metadata.annotations.${CLASS_ANNOTATION}`, after ?? '')];
}

/** `volumeAttributesClassName` cannot be removed once the volume has the attributes of a class. */
function attributesErrors({ spec }: PersistentVolumeClaim, old: PersistentVolumeClaim) {
  const { volumeAttributesClassName: name = '' } = spec;
  const isLost = name === '' && (old.spec.volumeAttributesClassName ?? '') !== '';
  if (!isLost || old.status?.currentVolumeAttributesClassName === undefined) return [];
  const what = spec.volumeAttributesClassName === undefined ? 'nil' : 'empty string';
  const why = `update to ${what} is forbidden when status.currentVolumeAttributesClassName is not nil`;
  return [forbidden('spec.volumeAttributesClassName', why)];
}

/** The part of the spec in which `claim` must not differ from `old`. */
function fixedPart(claim: PersistentVolumeClaim, old: PersistentVolumeClaim): object {
  const { volumeName, storageClassName, ...rest } = claim.spec;
  const bound = old.status?.phase === 'Bound';
  return {
    ...rest,
    // `volumeName` and `storageClassName` may each be set once, if the old claim has none.
    volumeName: old.spec.volumeName ? volumeName : undefined,
    storageClassName: old.spec.storageClassName === undefined ? undefined : storageClassName,
    ...(bound && { volumeAttributesClassName: undefined }),
    resources: {
      ...claim.spec.resources,
      requests: { ...claim.spec.resources?.requests, ...(bound && { storage: undefined }) },
    },
  };
}

function allocatedNameErrors(name: string, at: string): FieldError[] {
  const problems = labelKeyProblems(name);
  if (problems.length > 0) return problems.map((problem) => invalid(at, name, problem));
  return isNative(name) && name !== 'storage' ? [notSupported(at, name, ['storage'])] : [];
}
