/**
 * PodDisruptionBudgets: limit the pods of a set that voluntary disruptions (evictions) may take
 * down at once.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { validateConditions } from '../common/conditions-validation.ts';
import { declareKind, PLAIN, specAndStatus } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { invalid } from '../common/field-errors.ts';
import { validateShare, validateShareMax } from '../common/int-or-string.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateLabelSelector } from '../common/selectors-validation.ts';
import { validateNonNegative, validateOptionalChoice } from '../common/values-validation.ts';
import type {
  LabelSelector,
  PodDisruptionBudget,
  PodDisruptionBudgetStatus,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/**
 * Upstream's marker in a converted selector: v1beta1 and v1 treat the empty selector in opposite
 * ways.
 */
const KEY = 'pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match';
const POLICIES = ['AlwaysAllow', 'IfHealthyBudget'];

const selecting = (operator: string): LabelSelector => ({
  matchExpressions: [{ key: KEY, operator }],
});
const NOTHING = selecting('Exists');
const EVERYTHING = selecting('DoesNotExist');

/** The declaration of PodDisruptionBudget. */
export const podDisruptionBudgetKind = declareKind<PodDisruptionBudget>({
  ...PLAIN,
  group: 'policy',
  version: 'v1',
  kind: 'PodDisruptionBudget',
  plural: 'poddisruptionbudgets',
  shortNames: ['pdb'],
  namespaced: true,
  updatesNeedVersion: true,
  schema: 'io.k8s.api.policy.v1.PodDisruptionBudget',
  served: [
    olderVersion<PodDisruptionBudget>('PodDisruptionBudget', 'policy', 'v1beta1', {
      storage: 'policy/v1',
      lifetime: ['v1.21', 'v1.25'],
      convert: {
        // The empty selector matches no pod in v1beta1, and every pod in v1.
        toStorage: (budget) =>
          exchangeSelector(budget, [
            [{}, NOTHING],
            [EVERYTHING, {}],
          ]),
        fromStorage: (budget) =>
          exchangeSelector(budget, [
            [{}, EVERYTHING],
            [NOTHING, {}],
          ]),
      },
    }),
  ],
  ...specAndStatus<PodDisruptionBudget>(() => ({
    currentHealthy: 0,
    desiredHealthy: 0,
    disruptionsAllowed: 0,
    expectedPods: 0,
  })),
  defaults: (budget) => {
    budget.spec ??= {};
  },
  plainFinalizers: true,
  validate: validateDisruptionBudget,
  validateStatusUpdate: ({ status }) => validateDisruptionBudgetStatus(status),
  columns: [
    NAME_COLUMN,
    column('Min Available', 'Pods that must stay.'),
    column('Max Unavailable', 'Pods that may be missing.'),
    column('Allowed Disruptions', 'Pods that may be evicted now.', 'integer'),
    AGE_COLUMN,
  ],
  cells: (budget, nowMs) => [
    budget.metadata.name,
    String(budget.spec?.minAvailable ?? 'N/A'),
    String(budget.spec?.maxUnavailable ?? 'N/A'),
    budget.status?.disruptionsAllowed ?? 0,
    ageCell(budget, nowMs),
  ],
});

type Exchange = readonly [from: LabelSelector, to: LabelSelector];

function exchangeSelector(budget: PodDisruptionBudget, exchanges: readonly Exchange[]): void {
  const selector = budget.spec?.selector;
  if (selector === undefined) return;
  const found = exchanges.find(([from]) => sameMeaning(withoutEmpty(selector), from));
  if (found !== undefined) budget.spec.selector = structuredClone(found[1]);
}

function withoutEmpty({ matchLabels, matchExpressions }: LabelSelector): LabelSelector {
  const labels = Object.keys(matchLabels ?? {}).length === 0 ? undefined : matchLabels;
  return { matchLabels: labels, matchExpressions };
}

/** Validates a budget's spec. */
function validateDisruptionBudget({ spec }: PodDisruptionBudget): FieldError[] {
  const { minAvailable, maxUnavailable, selector, unhealthyPodEvictionPolicy: policy } = spec;
  const errors: FieldError[] = [];
  if (minAvailable !== undefined && maxUnavailable !== undefined) {
    errors.push(invalid('spec', spec, 'minAvailable and maxUnavailable cannot be both set'));
  }
  for (const name of ['minAvailable', 'maxUnavailable'] as const) {
    errors.push(...validateShare(spec[name], `spec.${name}`));
    errors.push(...validateShareMax(spec[name], `spec.${name}`));
  }
  errors.push(...validateLabelSelector(selector, 'spec.selector'));
  errors.push(...validateOptionalChoice(policy, POLICIES, 'spec.unhealthyPodEvictionPolicy'));
  return errors;
}

/** Validates the counts in a PodDisruptionBudget's status. */
function validateDisruptionBudgetStatus(
  status: PodDisruptionBudgetStatus | undefined,
): FieldError[] {
  const counts = [
    'disruptionsAllowed',
    'currentHealthy',
    'desiredHealthy',
    'expectedPods',
  ] as const;
  return [
    ...validateConditions(status?.conditions, 'status.conditions'),
    ...counts.flatMap((name) => validateNonNegative(status?.[name], `status.${name}`)),
  ];
}
