/** PodChaos: kills pods or containers, or makes pods fail for a time. */

import { required } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { IgnoredField, SpecRules } from './rules.ts';
import type { PodChaosSpec } from './schemas/pod-faults.ts';

export const podChaosRules: SpecRules<PodChaosSpec> = { validate, ignored };

function validate({ action, containerNames = [] }: PodChaosSpec, field: string): FieldError[] {
  if (action !== 'container-kill' || containerNames.length > 0) return [];
  return [required(`${field}.containerNames`, 'name the containers to kill')];
}

function ignored({ action, containerNames = [], gracePeriod = 0 }: PodChaosSpec): IgnoredField[] {
  const fields: IgnoredField[] = [];
  if (action !== 'container-kill' && containerNames.length > 0) {
    const why = `${action} hits whole pods, and container-kill single containers`;
    fields.push({ path: 'containerNames', why });
  }
  if (action !== 'pod-kill' && gracePeriod > 0) {
    fields.push({ path: 'gracePeriod', why: 'only pod-kill has a grace period' });
  }
  return fields;
}
