/** Validation of access modes, volume mode and capacity, for volumes and claims. */

import { forbidden, invalid, notSupported, required } from '../../../common/field-errors.ts';
import { quantityOf, subtractQuantities, unitsOf, ZERO } from '../../../common/quantity.ts';
import { validateOptionalChoice } from '../../../common/values-validation.ts';
import type { FieldError } from '../../../types.ts';

const ACCESS_MODES = ['ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOnce', 'ReadWriteOncePod'];
const VOLUME_MODES: readonly string[] = ['Block', 'Filesystem'];

/** Validates access modes; `missing` is the message if there are none. */
export function validateAccessModes(
  modes: readonly string[] = [],
  at: string,
  missing: string,
): FieldError[] {
  const errors = modes.length === 0 ? [required(at, missing)] : [];
  for (const mode of modes) {
    if (!ACCESS_MODES.includes(mode)) errors.push(notSupported(at, mode, ACCESS_MODES));
  }
  const known = modes.filter((mode) => ACCESS_MODES.includes(mode));
  const exclusive = known.includes('ReadWriteOncePod');
  if (exclusive && known.some((mode) => mode !== 'ReadWriteOncePod')) {
    errors.push(forbidden(at, 'may not use ReadWriteOncePod with other access modes'));
  }
  return errors;
}

/** Validates `volumeMode`. */
export function validateVolumeMode(mode: string | undefined, at: string): FieldError[] {
  return validateOptionalChoice(mode, VOLUME_MODES, at);
}

/** Refuses a negative quantity. */
export function validateAmount(value: string, at: string): FieldError[] {
  const amount = quantityOf(value);
  if (amount.nanos >= 0n) return [];
  return [
    invalid(at, -unitsOf(subtractQuantities(ZERO, amount)), 'must be a valid resource quantity'),
  ];
}

/** Refuses a quantity of storage that is not positive. */
export function positiveErrors(value: string, at: string): FieldError[] {
  return quantityOf(value).nanos > 0n ? [] : [invalid(at, value, 'must be greater than zero')];
}
