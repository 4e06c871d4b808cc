/** ResourceQuotas: limits on the resources of a namespace, and their usage. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { assignOptional, declareKind, PLAIN } from '../common/declare-kind.ts';
import { sameMeaning } from '../common/equality.ts';
import { immutable, invalid, required } from '../common/field-errors.ts';
import { isQuotaResource, resourceNameErrors } from '../common/resource-names.ts';
import { validateQuantity } from '../common/resources-validation.ts';
import type {
  ResourceQuota,
  ResourceQuotaSpec,
  ScopedResourceSelectorRequirement,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';

/** Resources that scopes support: those measured by pod or by claim. */
const POD_RESOURCES: ReadonlySet<string> = new Set([
  'pods',
  ...['cpu', 'memory'].flatMap((name) => [name, `requests.${name}`, `limits.${name}`]),
]);
const CLAIM_RESOURCES: ReadonlySet<string> = new Set([
  'persistentvolumeclaims',
  'requests.storage',
]);
/** Scopes without a value; PriorityClass and VolumeAttributesClass take class names. */
const PLAIN_SCOPES: readonly string[] = [
  'Terminating',
  'NotTerminating',
  'BestEffort',
  'NotBestEffort',
  'CrossNamespacePodAffinity',
];
const CONTRADICTIONS = [
  ['BestEffort', 'NotBestEffort'],
  ['Terminating', 'NotTerminating'],
] as const;

const CLASS_SCOPES: readonly string[] = ['PriorityClass', 'VolumeAttributesClass'];

/** The declaration of ResourceQuota. */
export const resourceQuotaKind = declareKind<ResourceQuota>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'ResourceQuota',
  plural: 'resourcequotas',
  shortNames: ['quota'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.ResourceQuota',
  hasStatus: true,
  defaults: (quota) => {
    quota.spec ??= {};
  },
  prepareCreate: (quota) => {
    quota.status = {};
  },
  prepareUpdate: (quota, old) => assignOptional(quota, 'status', old.status),
  validate: validateResourceQuota,
  validateUpdate: validateResourceQuotaUpdate,
  validateStatusUpdate: validateResourceQuotaStatus,
  columns: [
    NAME_COLUMN,
    column('Request', 'Used of what may be requested, and counts of objects.'),
    column('Limit', 'Used of what limits may add up to.'),
    AGE_COLUMN,
  ],
  cells: (quota, nowMs) => [
    quota.metadata.name,
    usageCell(quota, (name) => !name.startsWith('limits.')),
    usageCell(quota, (name) => name.startsWith('limits.')),
    ageCell(quota, nowMs),
  ],
});

function usageCell({ status }: ResourceQuota, wanted: (name: string) => boolean): string {
  return Object.entries(status?.hard ?? {})
    .filter(([name]) => wanted(name))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, hard]) => `${name}: ${status?.used?.[name] ?? 0}/${hard}`)
    .join(', ');
}

/** Validates a ResourceQuota. */
function validateResourceQuota(quota: ResourceQuota): FieldError[] {
  const { spec } = quota;
  return [
    ...amountErrors(spec?.hard, 'spec.hard'),
    ...scopeErrors(spec ?? {}),
    ...selectorErrors(spec ?? {}),
    ...validateResourceQuotaStatus(quota),
  ];
}

/** Validates an update: `scopes` is immutable. */
function validateResourceQuotaUpdate(quota: ResourceQuota, old: ResourceQuota): FieldError[] {
  const sorted = ({ spec }: ResourceQuota) => [...new Set(spec?.scopes)].sort();
  return sameMeaning(sorted(quota), sorted(old))
    ? []
    : [immutable('spec.scopes', quota.spec?.scopes)];
}

/** Validates a ResourceQuota's status. */
function validateResourceQuotaStatus({ status }: ResourceQuota): FieldError[] {
  return [
    ...amountErrors(status?.hard, 'status.hard'),
    ...amountErrors(status?.used, 'status.used'),
  ];
}

function amountErrors(
  amounts: Readonly<Record<string, string>> | undefined,
  field: string,
): FieldError[] {
  return Object.entries(amounts ?? {}).flatMap(([name, value]) => {
    const at = `${field}[${name}]`;
    const errors = resourceNameErrors(name, at);
    if (!name.includes('/') && !isQuotaResource(name)) {
      errors.push(invalid(at, name, 'must be a standard resource for quota'));
    }
    return [...errors, ...validateQuantity(value, name, at)];
  });
}

function scopeErrors({ scopes = [], hard = {} }: ResourceQuotaSpec): FieldError[] {
  const found = (why: string) => invalid('spec.scopes', scopes, why);
  return [
    ...scopes.flatMap((scope) => [
      ...(isScope(scope) ? [] : [found('unsupported scope')]),
      ...unsupportedResources(scope, hard).map(() =>
        found('unsupported scope applied to resource'),
      ),
    ]),
    ...(contradict(scopes) ? [found('conflicting scopes')] : []),
  ];
}

function selectorErrors(spec: ResourceQuotaSpec): FieldError[] {
  if (spec.scopeSelector === undefined) return [];
  const at = 'spec.scopeSelector.matchExpressions';
  const expressions = spec.scopeSelector.matchExpressions ?? [];
  const errors = expressions.flatMap((expression) => {
    const { scopeName } = expression;
    return [
      ...(isScope(scopeName) ? [] : [invalid(`${at}.scopeName`, scopeName, 'unsupported scope')]),
      ...unsupportedResources(scopeName, spec.hard ?? {}).map(() =>
        invalid(at, spec.scopeSelector, 'unsupported scope applied to resource'),
      ),
      ...expressionErrors(expression, at),
    ];
  });
  if (contradict(expressions.map(({ scopeName }) => scopeName))) {
    errors.push(invalid(at, spec.scopes ?? null, 'conflicting scopes'));
  }
  return errors;
}

function expressionErrors(
  { scopeName, operator, values = [] }: ScopedResourceSelectorRequirement,
  at: string,
): FieldError[] {
  const errors: FieldError[] = [];
  if (PLAIN_SCOPES.includes(scopeName) && operator !== 'Exists') {
    const why =
      "must be 'Exists' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity";
    errors.push(invalid(`${at}.operator`, operator, why));
  }
  if (operator === 'In' || operator === 'NotIn') {
    if (values.length > 0) return errors;
    const why = "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector";
    return [...errors, required(`${at}.values`, why)];
  }
  if (operator === 'Exists' || operator === 'DoesNotExist') {
    if (values.length === 0) return errors;
    const why = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector";
    return [...errors, invalid(`${at}.values`, values, why)];
  }
  return [...errors, invalid(`${at}.operator`, operator, 'not a valid selector operator')];
}

function isScope(scope: string): boolean {
  return PLAIN_SCOPES.includes(scope) || CLASS_SCOPES.includes(scope);
}

/**
 * Resources in `hard` that a scope does not support: BestEffort supports only the number of pods.
 */
function unsupportedResources(
  scope: string,
  hard: Readonly<Record<string, string>>,
): readonly string[] {
  if (!isScope(scope)) return [];
  return Object.keys(hard).filter((name) => isQuotaResource(name) && !fits(scope, name));
}

function fits(scope: string, name: string): boolean {
  if (scope === 'BestEffort') return name === 'pods';
  return (scope === 'VolumeAttributesClass' ? CLAIM_RESOURCES : POD_RESOURCES).has(name);
}

function contradict(scopes: readonly string[]): boolean {
  return CONTRADICTIONS.some(([a, b]) => scopes.includes(a) && scopes.includes(b));
}
