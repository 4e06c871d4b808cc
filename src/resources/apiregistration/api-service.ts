/**
 * APIServices name the server of an API group version. If `spec.service` is absent, Skein's own API
 * server serves that group version.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { findCondition } from '../common/conditions.ts';
import { assignOptional, declareKind, PLAIN } from '../common/declare-kind.ts';
import { invalid, notSupported, required } from '../common/field-errors.ts';
import {
  dns1035LabelProblems,
  dnsSubdomainProblems,
  portNumberProblems,
} from '../common/names-validation.ts';
import { olderVersion } from '../common/older-version.ts';
import { validateGrammar, validateOptionalName } from '../common/values-validation.ts';
import type { APIService, APIServiceSpec } from '../generated/kinds.ts';
import { METADATA_PARTS } from '../object-meta.ts';
import type { FieldError } from '../types.ts';

const GROUP = 'apiregistration.k8s.io';
const FAMILY = 'io.k8s.kube-aggregator.pkg.apis.';

const GROUP_PRIORITY_MAX = 20_000;
const VERSION_PRIORITY_MAX = 1000;
const STATUSES: readonly string[] = ['True', 'False', 'Unknown'];

/** Reason and message of the Available condition without a `service`. */
export const LOCAL_AVAILABILITY = {
  reason: 'Local',
  message: 'Local APIServices are always available',
} as const;
/** A condition of Skein's own: the backend has namespaced resources that can be deleted. */
export const NAMESPACED_OBJECTS = 'NamespacedObjects';

/** The declaration of APIService. */
export const apiServiceKind = declareKind<APIService>({
  ...PLAIN,
  updatesNeedVersion: true,
  group: GROUP,
  version: 'v1',
  kind: 'APIService',
  plural: 'apiservices',
  categories: ['api-extensions'],
  namespaced: false,
  schema: `${FAMILY}apiregistration.v1.APIService`,
  served: [
    olderVersion('APIService', GROUP, 'v1beta1', {
      storage: `${GROUP}/v1`,
      lifetime: ['v1.19', 'v1.22'],
      family: FAMILY,
    }),
  ],
  hasStatus: true,
  statusKeeps: METADATA_PARTS,
  nameRule: 'path-segment',
  defaults: ({ spec }) => {
    if (spec?.service !== undefined) spec.service.port ??= 443;
  },
  prepareCreate: (service, { nowIso }) => {
    const available = {
      type: 'Available',
      status: 'True',
      lastTransitionTime: nowIso,
      ...LOCAL_AVAILABILITY,
    };
    service.status = service.spec?.service === undefined ? { conditions: [available] } : {};
  },
  prepareUpdate: (service, old) => assignOptional(service, 'status', old.status),
  plainFinalizers: true,
  validate: validateApiService,
  validateStatusUpdate: validateApiServiceStatus,
  columns: [
    NAME_COLUMN,
    column('Service', 'Who answers; Local is this API itself.'),
    column('Available', 'Whether it answers.'),
    AGE_COLUMN,
  ],
  cells: (service, nowMs) => {
    const behind = service.spec?.service;
    return [
      service.metadata.name,
      behind === undefined ? 'Local' : `${behind.namespace ?? ''}/${behind.name ?? ''}`,
      availableCell(service),
      ageCell(service, nowMs),
    ];
  },
});

function availableCell(apiService: APIService): string {
  const found = findCondition(apiService, 'Available');
  if (found === undefined) return 'Unknown';
  return found.status === 'True' ? 'True' : `${found.status} (${found.reason ?? ''})`;
}

/** Validates an APIService: its name must be `version.group`. */
function validateApiService({ metadata, spec }: APIService): FieldError[] {
  const { group = '', version = '', groupPriorityMinimum = 0, versionPriority = 0 } = spec ?? {};
  const errors: FieldError[] = [];
  const name = `${version}.${group}`;
  if (metadata.name && metadata.name !== name) {
    const why = `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(name)}`;
    errors.push(invalid('metadata.name', metadata.name, why));
  }
  if (group === '' && version !== 'v1') {
    const why = 'only v1 may have an empty group and it better be legacy kube';
    errors.push(required('spec.group', why));
  }
  errors.push(
    ...validateOptionalName(group, dnsSubdomainProblems, 'spec.group'),
    ...validateGrammar(version, dns1035LabelProblems, 'spec.version'),
  );
  if (groupPriorityMinimum <= 0 || groupPriorityMinimum > GROUP_PRIORITY_MAX) {
    const why = `must be positive and less than ${GROUP_PRIORITY_MAX}`;
    errors.push(invalid('spec.groupPriorityMinimum', groupPriorityMinimum, why));
  }
  if (versionPriority <= 0 || versionPriority > VERSION_PRIORITY_MAX) {
    const why = `must be positive and less than ${VERSION_PRIORITY_MAX}`;
    errors.push(invalid('spec.versionPriority', versionPriority, why));
  }
  return [...errors, ...(spec === undefined ? [] : serviceErrors(spec))];
}

/** Validates an APIService's status. */
function validateApiServiceStatus({ status }: APIService): FieldError[] {
  return (status?.conditions ?? []).flatMap((condition, index) =>
    STATUSES.includes(condition.status)
      ? []
      : [notSupported(`status.conditions[${index}].status`, condition.status, STATUSES)],
  );
}

function serviceErrors(spec: APIServiceSpec): FieldError[] {
  const { service, caBundle = '', insecureSkipTLSVerify: insecure = false } = spec;
  const errors: FieldError[] = [];
  const skips = (why: string) => invalid('spec.insecureSkipTLSVerify', insecure, why);
  if (service === undefined) {
    if (caBundle !== '') {
      const bytes = `${Buffer.from(caBundle, 'base64').length} bytes`;
      errors.push(invalid('spec.caBundle', bytes, 'local APIServices may not have a caBundle'));
    }
    if (insecure) errors.push(skips('local APIServices may not have insecureSkipTLSVerify'));
    return errors;
  }
  if (!service.namespace) errors.push(required('spec.service.namespace'));
  if (!service.name) errors.push(required('spec.service.name'));
  for (const problem of portNumberProblems(service.port ?? 0)) {
    errors.push(invalid('spec.service.port', service.port, `port is not valid: ${problem}`));
  }
  if (insecure && caBundle !== '') errors.push(skips('may not be true if caBundle is present'));
  return errors;
}
