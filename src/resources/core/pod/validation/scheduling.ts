/** Validation of tolerations, taints, topology spread constraints and scheduling gates. */

import { repeats } from '../../../common/equality.ts';
import { duplicate, invalid, notSupported, required } from '../../../common/field-errors.ts';
import { labelKeyProblems, labelValueProblems } from '../../../common/names-validation.ts';
import { validateLabelSelector } from '../../../common/selectors-validation.ts';
import {
  validateChoice,
  validateGrammar,
  validateOptionalChoice,
} from '../../../common/values-validation.ts';
import type {
  PodSchedulingGate,
  Taint,
  Toleration,
  TopologySpreadConstraint,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validateLabelKeys } from './affinity.ts';

const EFFECTS: readonly string[] = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];
const SPREAD_ACTIONS = ['DoNotSchedule', 'ScheduleAnyway'];
const INCLUSION_POLICIES = ['Honor', 'Ignore'];

/** Validates tolerations. */
export function validateTolerations(
  tolerations: readonly Toleration[],
  field: string,
): FieldError[] {
  return tolerations.flatMap((toleration, index) =>
    tolerationErrors(toleration, `${field}[${index}]`),
  );
}

/** Validates a Node's taints. */
export function validateTaints(taints: readonly Taint[], field: string): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  taints.forEach((taint, index) => {
    const at = `${field}[${index}]`;
    const { key = '' } = taint;
    errors.push(...validateGrammar(key, labelKeyProblems, `${at}.key`));
    errors.push(...validateGrammar(taint.value, labelValueProblems, `${at}.value`));
    errors.push(...validateChoice(taint.effect ?? '', EFFECTS, `${at}.effect`));
    const identity = `${taint.key}:${taint.effect}`;
    if (seen.has(identity)) {
      const found = duplicate(at, taint);
      errors.push({ ...found, detail: 'taints must be unique by key and effect pair' });
    }
    seen.add(identity);
  });
  return errors;
}

/** Validates topology spread constraints. */
export function validateSpreadConstraints(
  constraints: readonly TopologySpreadConstraint[],
  field: string,
): FieldError[] {
  const pairOf = ({ topologyKey = '', whenUnsatisfiable = '' }: TopologySpreadConstraint) =>
    `{${topologyKey}, ${whenUnsatisfiable}}`;
  const lastPlaces = new Map(constraints.map((one, index) => [pairOf(one), index]));
  return constraints.flatMap((constraint, index) => {
    const at = `${field}[${index}]`;
    const pair = pairOf(constraint);
    const isRepeated = lastPlaces.get(pair) !== index;
    return [
      ...spreadErrors(constraint, at),
      ...(isRepeated ? [duplicate(`${at}.{topologyKey, whenUnsatisfiable}`, pair)] : []),
      ...validateLabelKeys(constraint.matchLabelKeys ?? [], constraint.labelSelector, {
        field: at,
        name: 'matchLabelKeys',
      }),
      ...validateLabelSelector(constraint.labelSelector, `${at}.labelSelector`),
    ];
  });
}

/** Validates `schedulingGates`: qualified, unique names. */
export function validateSchedulingGates(
  gates: readonly PodSchedulingGate[],
  field: string,
): FieldError[] {
  const isRepeated = repeats(gates.map((gate) => gate.name));
  return gates.flatMap(({ name = '' }, index) => {
    const at = `${field}[${index}]`;
    return [
      ...validateGrammar(name, labelKeyProblems, at),
      ...(isRepeated[index] ? [duplicate(at, name)] : []),
    ];
  });
}

function spreadErrors(constraint: TopologySpreadConstraint, at: string): FieldError[] {
  const { maxSkew = 0, topologyKey = '', whenUnsatisfiable = '', minDomains } = constraint;
  const errors: FieldError[] = [];
  const positive = 'must be greater than zero';
  if (maxSkew <= 0) errors.push(invalid(`${at}.maxSkew`, maxSkew, positive));
  if (topologyKey === '') errors.push(required(`${at}.topologyKey`, 'can not be empty'));
  if (!SPREAD_ACTIONS.includes(whenUnsatisfiable)) {
    errors.push(notSupported(`${at}.whenUnsatisfiable`, whenUnsatisfiable, SPREAD_ACTIONS));
  }
  if (minDomains !== undefined) {
    const field = `${at}.minDomains`;
    if (minDomains <= 0) errors.push(invalid(field, minDomains, positive));
    if (whenUnsatisfiable !== 'DoNotSchedule') {
      const why = `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${whenUnsatisfiable}`;
      errors.push(invalid(field, minDomains, why));
    }
  }
  for (const name of ['nodeAffinityPolicy', 'nodeTaintsPolicy'] as const) {
    const policy = constraint[name];
    errors.push(...validateOptionalChoice(policy, INCLUSION_POLICIES, `${at}.${name}`));
  }
  return errors;
}

function tolerationErrors(toleration: Toleration, at: string): FieldError[] {
  const errors: FieldError[] = [];
  const { key = '', operator = '', value = '', effect = '' } = toleration;
  if (key !== '') {
    errors.push(...validateGrammar(key, labelKeyProblems, `${at}.key`));
  } else if (operator !== 'Exists') {
    errors.push(
      invalid(
        `${at}.operator`,
        operator,
        'operator must be Exists when `key` is empty, which means "match all values and all keys"',
      ),
    );
  }
  if (toleration.tolerationSeconds !== undefined && effect !== 'NoExecute') {
    const why = "effect must be 'NoExecute' when `tolerationSeconds` is set";
    errors.push(invalid(`${at}.effect`, effect, why));
  }
  if (operator === '' || operator === 'Equal') {
    const problems = labelValueProblems(value);
    if (problems.length > 0) errors.push(invalid(`${at}.operator`, value, problems.join(';')));
  } else if (operator === 'Exists') {
    if (value !== '') {
      const why = "value must be empty when `operator` is 'Exists'";
      errors.push(invalid(`${at}.operator`, value, why));
    }
  } else {
    errors.push(notSupported(`${at}.operator`, operator, ['Equal', 'Exists']));
  }
  if (effect !== '' && !EFFECTS.includes(effect)) {
    errors.push(notSupported(`${at}.effect`, effect, EFFECTS));
  }
  return errors;
}
