/** The annotation with which a Deployment or its pod template turns stand-in pods off. Pure. */

import { notSupported } from '../../common/field-errors.ts';
import type { PodTemplateSpec } from '../../generated/kinds.ts';
import type { FieldError } from '../../types.ts';

type Annotated = Pick<PodTemplateSpec, 'metadata'>;

const STAND_INS_ANNOTATION = 'skein.io/stand-ins';
const VALUES = ['on', 'off'];

export function refusesStandIns({ metadata }: Annotated): boolean {
  return metadata?.annotations?.[STAND_INS_ANNOTATION] === 'off';
}

/** Validates the annotation's value. `field` is the path of the annotations. */
export function validateStandInSwitch({ metadata }: Annotated, field: string): FieldError[] {
  const value = metadata?.annotations?.[STAND_INS_ANNOTATION];
  if (value === undefined || VALUES.includes(value)) return [];
  return [notSupported(`${field}[${STAND_INS_ANNOTATION}]`, value, VALUES)];
}
