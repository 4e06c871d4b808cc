/** ResourceClaims, which request devices, and the templates that give each pod a claim of its own. */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { assignOptional, declareKind, PLAIN } from '../common/declare-kind.ts';
import { deviceId } from '../common/device-claims.ts';
import { sameMeaning } from '../common/equality.ts';
import { forbidden, immutable } from '../common/field-errors.ts';
import { dropFields } from '../common/ineffective-fields.ts';
import { validateAnnotations, validateLabels } from '../common/metadata-validation.ts';
import { validateUnchanged } from '../common/values-validation.ts';
import type {
  ResourceClaim,
  ResourceClaimSpec,
  ResourceClaimTemplate,
  TemplateMeta,
} from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { FieldError } from '../types.ts';
import { validateClaimStatus } from './claim-status-validation.ts';
import { validateClaimSpec } from './claim-validation.ts';

const SPEC = 'resource.v1.ResourceClaimSpec';
const SHARED = { ...PLAIN, group: 'resource.k8s.io', version: 'v1', namespaced: true };

/** The declaration of ResourceClaim. */
export const resourceClaimKind = declareKind<ResourceClaim>({
  ...SHARED,
  kind: 'ResourceClaim',
  plural: 'resourceclaims',
  schema: 'io.k8s.api.resource.v1.ResourceClaim',
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  defaults: (claim) => {
    claim.spec = withDefaults(claim.spec);
  },
  prepareCreate: (claim) => {
    dropFields(claim.spec, SPEC);
    claim.status = {};
  },
  prepareUpdate: (claim, old) => {
    dropFields(claim.spec, SPEC);
    assignOptional(claim, 'status', old.status);
  },
  prepareStatusUpdate: prepareStatus,
  validateCreate: ({ spec }) => validateClaimSpec(spec, 'spec'),
  validateUpdate: ({ spec }, old) => validateUnchanged(spec, old.spec, 'spec'),
  validateStatusUpdate: validateClaimStatus,
  columns: [NAME_COLUMN, column('State', 'Whether it is allocated and in use.'), AGE_COLUMN],
  cells: (claim, nowMs) => [claim.metadata.name, stateOf(claim), ageCell(claim, nowMs)],
});

/** The declaration of ResourceClaimTemplate. */
export const resourceClaimTemplateKind = declareKind<ResourceClaimTemplate>({
  ...SHARED,
  kind: 'ResourceClaimTemplate',
  plural: 'resourceclaimtemplates',
  schema: 'io.k8s.api.resource.v1.ResourceClaimTemplate',
  defaults: (template) => {
    template.spec = { ...template.spec, spec: withDefaults(template.spec?.spec) };
  },
  prepareCreate: ({ spec }) => dropFields(spec.spec, SPEC),
  prepareUpdate: ({ spec }) => dropFields(spec.spec, SPEC),
  validateCreate: ({ spec }) => [
    ...validateTemplateMeta(spec.metadata ?? {}),
    ...validateClaimSpec(spec.spec, 'spec.spec'),
  ],
  validateUpdate: ({ spec }, old) =>
    sameMeaning(spec, old.spec) ? [] : [immutable('spec', { ...spec.metadata, spec: spec.spec })],
  columns: [NAME_COLUMN, AGE_COLUMN],
  cells: (template, nowMs) => [template.metadata.name, ageCell(template, nowMs)],
});

function withDefaults(spec: ResourceClaimSpec = {}): ResourceClaimSpec {
  spec.devices ??= {};
  for (const { exactly = [], firstAvailable = [] } of spec.devices.requests ?? []) {
    for (const request of [exactly, firstAvailable].flat()) {
      request.allocationMode ||= 'ExactCount';
      if (request.allocationMode === 'ExactCount') request.count ||= 1;
      for (const toleration of request.tolerations ?? []) toleration.operator ||= 'Equal';
    }
  }
  return spec;
}

/**
 * Drops unsupported fields, and the `status.devices` entries of devices that are being deallocated.
 */
function prepareStatus({ status = {} }: ResourceClaim, old: ResourceClaim): void {
  dropFields(status, 'resource.v1.ResourceClaimStatus');
  const released = new Set(old.status?.allocation?.devices?.results?.map(deviceId));
  for (const result of status.allocation?.devices?.results ?? []) {
    released.delete(deviceId(result));
    for (const toleration of result.tolerations ?? []) toleration.operator ||= 'Equal';
  }
  const devices = (status.devices ?? []).filter((device) => !released.has(deviceId(device)));
  assignOptional(status, 'devices', devices.length === 0 ? undefined : devices);
}

function validateTemplateMeta({ labels, annotations, ...others }: TemplateMeta): FieldError[] {
  return [
    ...validateAnnotations(annotations, 'spec.metadata.annotations'),
    ...validateLabels(labels, 'spec.metadata.labels'),
    ...Object.keys(others).map((field) => forbidden(`spec.metadata.${field}`, 'cannot be set')),
  ];
}

function stateOf({ metadata, status }: ResourceClaim): string {
  const states = [
    ...(metadata.deletionTimestamp === undefined ? [] : ['deleted']),
    ...(status?.allocation === undefined ? [] : ['allocated']),
    ...(status?.reservedFor?.length ? ['reserved'] : []),
  ];
  return states.join(',') || 'pending';
}
