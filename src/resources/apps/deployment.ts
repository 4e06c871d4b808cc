/** Deployments in apps/v1 and in the older group versions. */

import {
  AGE_COLUMN,
  ageCell,
  column,
  NAME_COLUMN,
  TEMPLATE_COLUMNS,
  templateCells,
  wideColumn,
} from '../common/columns.ts';
import { declareKind, PLAIN, replicaScale, specAndStatus } from '../common/declare-kind.ts';
import { forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { isZeroShare, validateShare, validateShareMax } from '../common/int-or-string.ts';
import { formatLabelSelector } from '../common/labels.ts';
import {
  validateCollisionCount,
  validateNonNegative,
  validateUnchanged,
} from '../common/values-validation.ts';
import { defaultTemplateOf } from '../core/pod/defaults.ts';
import { validateStandInSwitch } from '../core/pod/stand-in-switch.ts';
import { nameWarnings, podWarnings } from '../core/pod/warnings.ts';
import type { Deployment, DeploymentSpec, DeploymentStrategy } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { legacyVersion } from './legacy-workloads.ts';
import { countErrors, type ReplicaCounts, selectedTemplateErrors } from './workloads-validation.ts';

/** The default that stands for "no limit" in extensions/v1beta1. */
const UNLIMITED = 2 ** 31 - 1;

/** Defaults that differ between versions. */
type DeploymentDefaults = {
  readonly share: number | string;
  readonly revisionHistoryLimit: number;
  readonly progressDeadlineSeconds: number;
};

const CURRENT: DeploymentDefaults = {
  share: '25%',
  revisionHistoryLimit: 10,
  progressDeadlineSeconds: 600,
};

/** The declaration of Deployment. */
export const deploymentKind = declareKind<Deployment>({
  ...PLAIN,
  group: 'apps',
  version: 'v1',
  kind: 'Deployment',
  plural: 'deployments',
  shortNames: ['deploy'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.apps.v1.Deployment',
  served: [
    legacyVersion<Deployment>('Deployment', 'extensions', 'v1beta1', {
      since: 'v1.9',
      defaults: (deployment) =>
        defaultSpec(deployment.spec, {
          share: 1,
          revisionHistoryLimit: UNLIMITED,
          progressDeadlineSeconds: UNLIMITED,
        }),
    }),
    legacyVersion<Deployment>('Deployment', 'apps', 'v1beta1', {
      since: 'v1.9',
      defaults: (deployment) =>
        defaultSpec(deployment.spec, { ...CURRENT, revisionHistoryLimit: 2 }),
    }),
    legacyVersion<Deployment>('Deployment', 'apps', 'v1beta2', { since: 'v1.9' }),
  ],
  ...specAndStatus<Deployment>(() => ({})),
  // The controller copies annotations to the current ReplicaSet, and one requests a rollback.
  countsAnnotations: true,
  statusKeeps: ['labels'],
  scale: replicaScale<Deployment>(({ spec }) => formatLabelSelector(spec.selector)),
  defaults: (deployment) => {
    const spec = deployment.spec ?? {};
    deployment.spec = spec;
    defaultSpec(spec, CURRENT);
    defaultTemplateOf(spec);
  },
  validate: validateDeployment,
  warnings: ({ metadata, spec }) => [
    ...nameWarnings(metadata.name),
    ...podWarnings(spec.template, 'spec.template'),
  ],
  validateUpdate: ({ spec }, old) =>
    validateUnchanged(spec.selector, old.spec.selector, 'spec.selector'),
  validateStatusUpdate: ({ status }, old) => [
    ...validateDeploymentCounts(status),
    ...validateCollisionCount(status?.collisionCount, old.status?.collisionCount),
  ],
  columns: [
    NAME_COLUMN,
    column('Ready', 'Ready pods of the pods wanted.'),
    column('Up-to-date', 'Pods made from the current template.', 'string'),
    column('Available', 'Pods that have been ready long enough.', 'string'),
    AGE_COLUMN,
    ...TEMPLATE_COLUMNS,
    wideColumn('Selector', 'Label selector of its pods.'),
  ],
  cells: (deployment, nowMs) => [
    deployment.metadata.name,
    `${deployment.status?.readyReplicas ?? 0}/${deployment.spec?.replicas ?? 0}`,
    deployment.status?.updatedReplicas ?? 0,
    deployment.status?.availableReplicas ?? 0,
    ageCell(deployment, nowMs),
    ...templateCells(deployment.spec?.template),
    formatLabelSelector(deployment.spec?.selector),
  ],
});

function defaultSpec(spec: DeploymentSpec, defaults: DeploymentDefaults): void {
  spec.replicas ??= 1;
  spec.strategy ??= {};
  spec.strategy.type ||= 'RollingUpdate';
  if (spec.strategy.type === 'RollingUpdate') {
    spec.strategy.rollingUpdate ??= {};
    spec.strategy.rollingUpdate.maxUnavailable ??= defaults.share;
    spec.strategy.rollingUpdate.maxSurge ??= defaults.share;
  }
  spec.revisionHistoryLimit ??= defaults.revisionHistoryLimit;
  spec.progressDeadlineSeconds ??= defaults.progressDeadlineSeconds;
}

/** Validates a Deployment's spec. */
function validateDeployment(deployment: Deployment): FieldError[] {
  const { spec } = deployment;
  const errors = [
    ...validateNonNegative(spec.replicas, 'spec.replicas'),
    ...selectedTemplateErrors(spec.selector, spec.template),
    ...strategyErrors(spec.strategy ?? {}, 'spec.strategy'),
    ...validateStandInSwitch(deployment, 'metadata.annotations'),
    ...validateNonNegative(spec.minReadySeconds, 'spec.minReadySeconds'),
    ...validateNonNegative(spec.revisionHistoryLimit, 'spec.revisionHistoryLimit'),
  ];
  const deadline = spec.progressDeadlineSeconds;
  if (deadline !== undefined) {
    const field = 'spec.progressDeadlineSeconds';
    errors.push(...validateNonNegative(deadline, field));
    if (deadline <= (spec.minReadySeconds ?? 0)) {
      errors.push(invalid(field, deadline, 'must be greater than minReadySeconds'));
    }
  }
  return errors;
}

/** Validates the counts of a Deployment's status. */
const validateDeploymentCounts = (status: ReplicaCounts | undefined): FieldError[] =>
  countErrors(status, [
    'observedGeneration',
    'replicas',
    'updatedReplicas',
    'readyReplicas',
    'availableReplicas',
    'unavailableReplicas',
    'terminatingReplicas',
  ]);

function strategyErrors(strategy: DeploymentStrategy, field: string): FieldError[] {
  const rolling = strategy.rollingUpdate;
  const at = `${field}.rollingUpdate`;
  if (strategy.type === 'Recreate') {
    if (rolling === undefined) return [];
    const why = "may not be specified when strategy `type` is 'Recreate'";
    return [forbidden(at, why)];
  }
  if (strategy.type !== 'RollingUpdate') {
    return [notSupported(field, strategy, ['Recreate', 'RollingUpdate'])];
  }
  if (rolling === undefined) {
    return [required(at, 'this should be defaulted and never be nil')];
  }
  const errors = [
    ...validateShare(rolling.maxUnavailable, `${at}.maxUnavailable`),
    ...validateShare(rolling.maxSurge, `${at}.maxSurge`),
  ];
  if (isZeroShare(rolling.maxUnavailable) && isZeroShare(rolling.maxSurge)) {
    const why = 'may not be 0 when `maxSurge` is 0';
    errors.push(invalid(`${at}.maxUnavailable`, rolling.maxUnavailable ?? 0, why));
  }
  return [...errors, ...validateShareMax(rolling.maxUnavailable, `${at}.maxUnavailable`)];
}
