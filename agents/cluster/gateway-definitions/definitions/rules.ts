/** Constructors of the CEL rules that recur in the schemas. */

import { rule } from '../../../../src/resources/declared/schema.ts';
import type { ValidationRule } from '../../../common/kinds.ts';

/** The rule of a union: `field` is set if and only if `type` has that value. */
export function memberOf(type: string, field: string): ValidationRule {
  return rule(
    `${field} must be set for type ${type}, and for no other type`,
    `(self.type == '${type}') == has(self.${field})`,
  );
}

/** CEL: the items `a` and `b` both lack an optional field, or have the same value in it. */
export function sameOptional(field: string): string {
  return `(has(a.${field}) ? has(b.${field}) && a.${field} == b.${field} : !has(b.${field}))`;
}

/** CEL: no two items `a` and `b` of the list fulfil `same`. */
export function distinct(same: string): string {
  return `self.all(a, self.exists_one(b, ${same}))`;
}

/**
 * The rules of a list of references, whose `sameTarget` is CEL about `a` and `b`: a target is named
 * once as a whole, or once for each section.
 */
export function sectionRules(sameTarget: string): ValidationRule[] {
  return [
    rule(
      'references to the same object must all have a sectionName',
      `self.all(a, self.all(b, !(${sameTarget}) || has(a.sectionName) == has(b.sectionName)))`,
    ),
    rule(
      'references to the same object must differ in sectionName',
      distinct(`${sameTarget} && ${sameOptional('sectionName')}`),
    ),
  ];
}
