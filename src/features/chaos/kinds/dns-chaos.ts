/** DNSChaos: pods get errors or wrong addresses for some names. */

import { invalid, tooMany } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { SpecRules } from './rules.ts';
import type { DnsChaosSpec } from './schemas/pod-faults.ts';

const PATTERNS_MAX = 100;
const PATTERN = /^[\w.?*-]{1,254}$/;

export const dnsChaosRules: SpecRules<DnsChaosSpec> = {
  validate({ patterns = [] }, field) {
    const path = `${field}.patterns`;
    if (patterns.length > PATTERNS_MAX) return [tooMany(path, patterns.length, PATTERNS_MAX)];
    return patterns.flatMap((pattern, index) => validatePattern(pattern, `${path}[${index}]`));
  },
};

function validatePattern(pattern: string, field: string): FieldError[] {
  if (!PATTERN.test(pattern)) {
    const detail = 'must be a DNS name, in which ? is any character and a final * any ending';
    return [invalid(field, pattern, detail)];
  }
  return pattern.slice(0, -1).includes('*')
    ? [invalid(field, pattern, 'may have * only at its end, as in shop.*; list the names instead')]
    : [];
}
