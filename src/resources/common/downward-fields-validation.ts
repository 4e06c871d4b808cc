/**
 * Validation of `fieldRef` and `resourceFieldRef` (the downward API), for environment variables and
 * files.
 */

import type { ObjectFieldSelector, ResourceFieldSelector } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { invalid, notSupported, required } from './field-errors.ts';
import { labelKeyProblems } from './names-validation.ts';
import { validateGrammar } from './values-validation.ts';

const FIELDS: readonly string[] = [
  'limits.cpu',
  'limits.ephemeral-storage',
  'limits.memory',
  'requests.cpu',
  'requests.ephemeral-storage',
  'requests.memory',
];
const HUGE_PAGES_FIELD = /^(limits|requests)\.hugepages-/;
const BYTE_DIVISORS: readonly string[] = [
  ...['1', '1k', '1M', '1G', '1T', '1P', '1E'],
  ...['1Ki', '1Mi', '1Gi', '1Ti', '1Pi', '1Ei'],
];
const NAMES_OF_BYTES: Readonly<Record<string, string>> = {
  memory: 'memory',
  'ephemeral-storage': 'local ephemeral storage',
};

/** Validates a `resourceFieldRef`: resource name and divisor. */
export function validateResourceField(
  reference: ResourceFieldSelector,
  field: string,
  needsContainer: boolean,
): FieldError[] {
  const { resource, containerName = '', divisor = '0' } = reference;
  if (needsContainer && containerName === '') return [required(`${field}.containerName`)];
  if (resource === '') return [required(`${field}.resource`)];
  if (!FIELDS.includes(resource) && !HUGE_PAGES_FIELD.test(resource)) {
    return [notSupported(`${field}.resource`, resource, FIELDS)];
  }
  const unfit = divisorProblem(resource, divisor);
  return unfit === undefined ? [] : [invalid(`${field}.divisor`, resource, unfit)];
}

function divisorProblem(resource: string, divisor: string): string | undefined {
  if (divisor === '0') return undefined;
  const [, name = ''] = resource.split('.');
  if (name === 'cpu') {
    return divisor === '1' || divisor === '1m'
      ? undefined
      : "only divisor's values 1m and 1 are supported with the cpu resource";
  }
  if (BYTE_DIVISORS.includes(divisor)) return undefined;
  const called = NAMES_OF_BYTES[name] ?? 'hugepages';
  return `only divisor's values ${BYTE_DIVISORS.join(', ')} are supported with the ${called} resource`;
}

/** Pod fields that `env` can reference. */
export const ENV_FIELDS: readonly string[] = [
  'metadata.name',
  'metadata.namespace',
  'metadata.uid',
  'spec.nodeName',
  'spec.serviceAccountName',
  'status.hostIP',
  'status.hostIPs',
  'status.podIP',
  'status.podIPs',
];

/** Pod fields that a downward-API file can reference. */
export const FILE_FIELDS: readonly string[] = [
  'metadata.annotations',
  'metadata.labels',
  'metadata.name',
  'metadata.namespace',
  'metadata.uid',
];

/** Validates a `fieldRef`. */
export function validateFieldRef(
  reference: ObjectFieldSelector,
  allowed: readonly string[],
  field: string,
): FieldError[] {
  if ((reference.apiVersion ?? '') === '') return [required(`${field}.apiVersion`)];
  const path = reference.fieldPath ?? '';
  if (path === '') return [required(`${field}.fieldPath`)];
  const subscript = /^(.*)\['(.*)'\]$/s.exec(path);
  if (subscript !== null) {
    const [, base = '', key = ''] = subscript;
    if (base !== 'metadata.annotations' && base !== 'metadata.labels') {
      return [invalid(field, base, 'does not support subscript')];
    }
    const checked = base === 'metadata.annotations' ? key.toLowerCase() : key;
    return validateGrammar(checked, labelKeyProblems, field);
  }
  if (!ENV_FIELDS.includes(path) && !FILE_FIELDS.includes(path)) {
    const why = `error converting fieldPath: field label not supported: ${path}`;
    return [invalid(`${field}.fieldPath`, path, why)];
  }
  return allowed.includes(path) ? [] : [notSupported(`${field}.fieldPath`, path, allowed)];
}
