/**
 * CustomResourceDefinitions. src/resources/custom makes the kinds that they define; this is the
 * kind of the definitions themselves. Admission accepts their names and sets their first status.
 */
import { PLAIN_TABLE } from '../common/columns.ts';
import { declareKind, PLAIN, validatorsOf } from '../common/declare-kind.ts';
import type { CustomResourceDefinition } from '../generated/kinds.ts';
import { completeDefinition } from './complete.ts';
import { withCondition } from './names.ts';
import { SERVER_CONDITIONS } from './observed-generation.ts';
import { handOverPreinstalled } from './preinstalled.ts';
import { unknownFormats } from './schema-rules.ts';
import { definitionV1beta1 } from './v1beta1.ts';
import { approvalErrors, validateDefinition, validateDefinitionUpdate } from './validate.ts';

/** Keeps a deleted definition until its custom objects are gone. */
export const CLEANUP_FINALIZER = 'customresourcecleanup.apiextensions.k8s.io';

/** Validation that v1 and v1beta1 share. */
const RULES = {
  namespaced: false,
  nameRule: 'dns-subdomain',
  plainFinalizers: true,
  validate: validateDefinition,
  validateUpdate: validateDefinitionUpdate,
} as const;

/** The declaration of CustomResourceDefinition. */
export const customResourceDefinitionKind = declareKind<CustomResourceDefinition>({
  ...PLAIN,
  group: 'apiextensions.k8s.io',
  version: 'v1',
  kind: 'CustomResourceDefinition',
  plural: 'customresourcedefinitions',
  shortNames: ['crd', 'crds'],
  categories: ['api-extensions'],
  schema: 'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.CustomResourceDefinition',
  // v1beta1 does not require the annotation api-approved.kubernetes.io.
  served: [{ ...definitionV1beta1, validators: validatorsOf(RULES) }],
  hasStatus: true,
  updatesNeedVersion: true,
  countsGeneration: true,
  defaults: (definition) => {
    if (completeDefinition(definition).length > 0) return;
    const { spec } = definition;
    const { names } = spec;
    if (names.kind !== '') {
      names.singular ||= names.kind.toLowerCase();
      names.listKind ||= `${names.kind}List`;
    }
    spec.conversion ??= { strategy: 'None' };
    if (spec.preserveUnknownFields === false) delete spec.preserveUnknownFields;
    const service = spec.conversion.webhook?.clientConfig?.service;
    if (service !== undefined) service.port ??= 443;
  },
  prepareCreate: (definition) => {
    definition.status = {};
    noteStorageVersion(definition);
  },
  prepareUpdate: (definition, old) => {
    handOverPreinstalled(definition, old);
    noteStorageVersion(definition);
  },
  prepareStatusUpdate: keepServerFields,
  prepareDelete: (definition, { nowIso }) => {
    const { metadata, status = {} } = definition;
    const finalizers = metadata.finalizers ?? [];
    if (!finalizers.includes(CLEANUP_FINALIZER)) {
      metadata.finalizers = [...finalizers, CLEANUP_FINALIZER];
    }
    const said = {
      status: 'True',
      reason: 'InstanceDeletionPending',
      message:
        'CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon',
    };
    const conditions = withCondition(status.conditions ?? [], 'Terminating', said, nowIso);
    definition.status = { ...status, conditions };
  },
  warnings: unknownFormats,
  ...RULES,
  validateCreate: (definition) => approvalErrors(definition),
  validateUpdate: (definition, old) => [
    ...validateDefinitionUpdate(definition, old),
    ...approvalErrors(definition, old),
  ],
  ...PLAIN_TABLE,
});

/** Adds the storage version to `status.storedVersions`. Mutates. */
function noteStorageVersion(definition: CustomResourceDefinition): void {
  const stored = definition.status?.storedVersions ?? [];
  const storage = definition.spec.versions.find((version) => version.storage)?.name;
  if (storage === undefined || stored.includes(storage)) return;
  definition.status = { ...definition.status, storedVersions: [...stored, storage] };
}

/**
 * Keeps the server's fields and conditions that a status update omits: they could not be
 * recomputed. Go clients send omitted fields as empty lists and names. Mutates.
 */
function keepServerFields(
  definition: CustomResourceDefinition,
  { status: old = {} }: CustomResourceDefinition,
): void {
  const status = { ...definition.status };
  if ((status.storedVersions ?? []).length === 0 && old.storedVersions !== undefined) {
    status.storedVersions = old.storedVersions;
  }
  if ((status.acceptedNames?.kind ?? '') === '' && old.acceptedNames !== undefined) {
    status.acceptedNames = old.acceptedNames;
  }
  if (!status.observedGeneration && old.observedGeneration !== undefined) {
    status.observedGeneration = old.observedGeneration;
  }
  const given = status.conditions ?? [];
  const kept = (old.conditions ?? []).filter(
    ({ type }) => SERVER_CONDITIONS.has(type) && !given.some((one) => one.type === type),
  );
  if (kept.length > 0) status.conditions = [...kept, ...given];
  definition.status = status;
  noteStorageVersion(definition);
}
