/** Admission policies, which validate or mutate writes with CEL, and their bindings. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { declareKind, PLAIN } from '../common/declare-kind.ts';
import { formatLabelSelector } from '../common/labels.ts';
import { olderVersion } from '../common/older-version.ts';
import type {
  MatchResources,
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
  ParamKind,
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
} from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { KubeObject } from '../types.ts';
import {
  validateMutatingPolicy,
  validatePolicyBinding,
  validatePolicyStatus,
  validateValidatingBinding,
  validateValidatingPolicy,
} from './policies-validation.ts';
import { defaultRules, namesConnect } from './rules-validation.ts';

type Policy = ValidatingAdmissionPolicy | MutatingAdmissionPolicy;
type Binding = ValidatingAdmissionPolicyBinding | MutatingAdmissionPolicyBinding;

const GROUP = 'admissionregistration.k8s.io';
const UNSET = '<unset>';
const PARAM_KIND = column('ParamKind', 'The kind of the objects with its parameters.');
const BINDING_COLUMNS = [
  NAME_COLUMN,
  column('PolicyName', 'The policy that applies.'),
  column('ParamRef', 'The object with the parameters.'),
  AGE_COLUMN,
];

/** The declaration of ValidatingAdmissionPolicy. */
export const validatingPolicyKind = declareKind<ValidatingAdmissionPolicy>({
  ...common<ValidatingAdmissionPolicy>('ValidatingAdmissionPolicy', []),
  plural: 'validatingadmissionpolicies',
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  defaults: defaultPolicy,
  prepareCreate: (policy) => {
    policy.status = {};
  },
  validate: validateValidatingPolicy,
  validateStatusUpdate: validatePolicyStatus,
  columns: [
    NAME_COLUMN,
    column('Validations', 'Number of rules.', 'integer'),
    PARAM_KIND,
    AGE_COLUMN,
  ],
  cells: (policy, nowMs) => [
    policy.metadata.name,
    (policy.spec?.validations ?? []).length,
    paramKindCell(policy.spec?.paramKind),
    ageCell(policy, nowMs),
  ],
});

/** The declaration of ValidatingAdmissionPolicyBinding. */
export const validatingPolicyBindingKind = declareKind<ValidatingAdmissionPolicyBinding>({
  ...common<ValidatingAdmissionPolicyBinding>('ValidatingAdmissionPolicyBinding', []),
  plural: 'validatingadmissionpolicybindings',
  defaults: defaultBinding,
  validate: validateValidatingBinding,
  columns: BINDING_COLUMNS,
  cells: bindingCells,
});

/** The declaration of MutatingAdmissionPolicy. */
export const mutatingPolicyKind = declareKind<MutatingAdmissionPolicy>({
  ...common<MutatingAdmissionPolicy>('MutatingAdmissionPolicy', ['v1alpha1']),
  plural: 'mutatingadmissionpolicies',
  defaults: defaultPolicy,
  validate: validateMutatingPolicy,
  warnings: connectWarnings,
  columns: [
    NAME_COLUMN,
    column('Mutations', 'Number of changes that it makes.', 'integer'),
    PARAM_KIND,
    AGE_COLUMN,
  ],
  cells: (policy, nowMs) => [
    policy.metadata.name,
    (policy.spec?.mutations ?? []).length,
    paramKindCell(policy.spec?.paramKind),
    ageCell(policy, nowMs),
  ],
});

/** The declaration of MutatingAdmissionPolicyBinding. */
export const mutatingPolicyBindingKind = declareKind<MutatingAdmissionPolicyBinding>({
  ...common<MutatingAdmissionPolicyBinding>('MutatingAdmissionPolicyBinding', ['v1alpha1']),
  plural: 'mutatingadmissionpolicybindings',
  defaults: defaultBinding,
  validate: validatePolicyBinding,
  columns: BINDING_COLUMNS,
  cells: bindingCells,
});

function common<T extends KubeObject>(kind: string, alsoIn: readonly string[]) {
  return {
    ...PLAIN,
    updatesNeedVersion: true,
    group: GROUP,
    version: 'v1',
    kind,
    categories: ['api-extensions'],
    namespaced: false,
    schema: `io.k8s.api.admissionregistration.v1.${kind}`,
    served: ['v1beta1', ...alsoIn].map((version) =>
      olderVersion<T>(kind, GROUP, version, { storage: `${GROUP}/v1` }),
    ),
    countsGeneration: true,
    plainFinalizers: true,
  };
}

function defaultPolicy(policy: Policy): void {
  policy.spec ??= {};
  policy.spec.failurePolicy ??= 'Fail';
  defaultMatch(policy.spec.matchConstraints);
}

function defaultBinding(binding: Binding): void {
  binding.spec ??= {};
  defaultMatch(binding.spec.matchResources);
}

function defaultMatch(match: MatchResources | undefined): void {
  if (match === undefined) return;
  match.matchPolicy ??= 'Equivalent';
  match.namespaceSelector ??= {};
  match.objectSelector ??= {};
  defaultRules(match.resourceRules);
  defaultRules(match.excludeResourceRules);
}

function paramKindCell(kind: ParamKind | undefined): string {
  return kind === undefined ? UNSET : `${kind.apiVersion ?? ''}/${kind.kind ?? ''}`;
}

function bindingCells(binding: Binding, nowMs: number): string[] {
  const { policyName = '', paramRef } = binding.spec ?? {};
  const { namespace = '', name = '', selector } = paramRef ?? {};
  const named = namespace === '' ? name : `${namespace}/${name}`;
  const shown = name === '' ? formatLabelSelector(selector) : named;
  return [
    binding.metadata.name,
    policyName,
    paramRef === undefined ? UNSET : shown,
    ageCell(binding, nowMs),
  ];
}

/** Warns about rules that name CONNECT requests, because mutations are not applied to those. */
function connectWarnings({ spec }: MutatingAdmissionPolicy): string[] {
  const rules = spec?.matchConstraints?.resourceRules ?? [];
  return rules.flatMap((rule, index) => {
    if (!namesConnect(rule)) return [];
    const field = `spec.matchConstraints.resourceRules[${index}].operations`;
    return [
      `${field}: CONNECT requests are not mutated; a ValidatingAdmissionPolicy can deny them`,
    ];
  });
}
