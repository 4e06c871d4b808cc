/** PriorityClasses: named priorities of pods. */
import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN, startGeneration } from '../common/declare-kind.ts';
import { forbidden } from '../common/field-errors.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateChoice, validateUnchanged } from '../common/values-validation.ts';
import { validateLeaseSeconds } from '../core/pod/fencing-lease.ts';
import type { PriorityClass } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

const GROUP = 'scheduling.k8s.io';
/** The system PriorityClasses, with priorities above those that users can define. */
export const SYSTEM_PRIORITIES: Readonly<Record<string, number>> = {
  'system-cluster-critical': 2_000_000_000,
  'system-node-critical': 2_000_001_000,
};

const USER_PRIORITY_MAX = 1_000_000_000;
const PREEMPTION_POLICIES: readonly string[] = ['PreemptLowerPriority', 'Never'];

/** The declaration of PriorityClass. */
export const priorityClassKind = declareKind<PriorityClass>({
  ...PLAIN,
  group: GROUP,
  version: 'v1',
  kind: 'PriorityClass',
  plural: 'priorityclasses',
  shortNames: ['pc'],
  namespaced: false,
  schema: 'io.k8s.api.scheduling.v1.PriorityClass',
  served: (['v1beta1', 'v1alpha1'] as const).map((version) =>
    olderVersion<PriorityClass>('PriorityClass', GROUP, version, {
      storage: `${GROUP}/v1`,
      lifetime: ['v1.14', 'v1.22'],
    }),
  ),
  prepareCreate: startGeneration,
  defaults: (priorityClass) => {
    priorityClass.value ??= 0;
    priorityClass.preemptionPolicy ??= 'PreemptLowerPriority';
  },
  validate: validatePriorityClass,
  validateUpdate: validatePriorityClassUpdate,
  columns: [
    NAME_COLUMN,
    column('Value', 'The priority of its pods.', 'integer'),
    column('Global-Default', 'Whether pods that name no class have it.', 'boolean'),
    AGE_COLUMN,
    column('PreemptionPolicy', 'Whether its pods may push others out.'),
  ],
  cells: (priorityClass, nowMs) => [
    priorityClass.metadata.name,
    priorityClass.value ?? 0,
    priorityClass.globalDefault ?? false,
    ageCell(priorityClass, nowMs),
    priorityClass.preemptionPolicy ?? '',
  ],
});

function validatePriorityClass(given: PriorityClass): FieldError[] {
  const { value = 0, preemptionPolicy: policy } = given;
  const errors = validateLeaseSeconds(given, 'metadata.annotations');
  if (given.metadata.name?.startsWith('system-')) {
    const problem = systemProblem(given);
    if (problem !== undefined) {
      const why = `priority class names with 'system-' prefix are reserved for system use only. error: ${problem}`;
      errors.push(forbidden('metadata.name', why));
    }
  } else if (value > USER_PRIORITY_MAX) {
    const why = `maximum allowed value of a user defined priority is ${USER_PRIORITY_MAX}`;
    errors.push(forbidden('value', why));
  }
  if (policy === undefined) return errors;
  return [...errors, ...validateChoice(policy, PREEMPTION_POLICIES, 'preemptionPolicy')];
}

/**
 * Validates an update: `value` and `preemptionPolicy` are immutable, since pods have copied them.
 */
function validatePriorityClassUpdate(given: PriorityClass, old: PriorityClass) {
  const { value, preemptionPolicy: policy } = given;
  return [
    ...(value === old.value ? [] : [forbidden('value', 'may not be changed in an update.')]),
    ...validateUnchanged(policy, old.preemptionPolicy, 'preemptionPolicy'),
  ];
}

function systemProblem({ metadata, value = 0, globalDefault = false }: PriorityClass) {
  const { name } = metadata;
  const known = SYSTEM_PRIORITIES[name];
  if (known === undefined) return `${name} is not a known system priority class`;
  if (value !== known) return `value of ${name} PriorityClass must be ${known}`;
  return globalDefault ? `globalDefault of ${name} PriorityClass must be false` : undefined;
}
