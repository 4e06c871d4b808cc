/**
 * Attribute-based access control (ABAC): a policy file with one JSON object a line. Each line
 * allows; nothing denies. An unset property only matches requests without it, and `*` matches any
 * value.
 */

import { SkeinError } from '../../lib/errors.ts';
import { didYouMean } from '../../lib/near-miss.ts';
import type { Attributes, Authorizer } from './authorizer.ts';

type Policy = {
  readonly user?: string;
  readonly group?: string;
  readonly readonly?: boolean;
  readonly apiGroup?: string;
  readonly resource?: string;
  readonly namespace?: string;
  readonly nonResourcePath?: string;
};

const API_VERSION = 'abac.authorization.kubernetes.io/v1beta1';
const FIELDS = [
  'user',
  'group',
  'readonly',
  'apiGroup',
  'resource',
  'namespace',
  'nonResourcePath',
];
const READS = ['get', 'list', 'watch'];

/** Creates the authorizer of a policy file. Throws config-invalid, naming the line. */
export function readPolicyFile(text: string): Authorizer {
  const policies = text.split('\n').flatMap((line, index) => {
    if (line.trim() === '' || line.trimStart().startsWith('#')) return [];
    const policy = policyOf(line);
    return typeof policy === 'string' ? fail(index + 1, policy) : policy;
  });
  return {
    authorize: (attributes) => {
      const allowed = policies.some((policy) => allows(policy, attributes));
      return { allowed, reason: allowed ? '' : 'No policy matched.' };
    },
    rulesOf: (user, namespace) => {
      const mine = policies.filter((policy) => concerns(policy, user));
      const verbs = (policy: Policy) => (policy.readonly ? READS : ['*']);
      return {
        resourceRules: mine
          .filter((policy) => policy.resource && matches(policy.namespace, namespace))
          .map((policy) => ({
            verbs: verbs(policy),
            apiGroups: [policy.apiGroup ?? ''],
            resources: [policy.resource ?? ''],
          })),
        nonResourceRules: mine
          .filter((policy) => policy.nonResourcePath)
          .map((policy) => ({
            verbs: verbs(policy),
            nonResourceURLs: [policy.nonResourcePath ?? ''],
          })),
      };
    },
  };
}

function allows(policy: Policy, attributes: Attributes): boolean {
  if (!concerns(policy, attributes.user)) return false;
  if (policy.readonly === true && !READS.includes(attributes.verb)) return false;
  const { nonResourcePath: path = '' } = policy;
  if (attributes.path !== undefined) {
    return path.endsWith('*')
      ? attributes.path.startsWith(path.slice(0, -1))
      : path !== '' && path === attributes.path;
  }
  return (
    matches(policy.namespace, attributes.namespace) &&
    matches(policy.resource, attributes.resource) &&
    matches(policy.apiGroup, attributes.group)
  );
}

/** The policy names a user, a group, or both; one without either matches nobody. */
function concerns(
  { user = '', group = '' }: Policy,
  asking: { readonly name: string; readonly groups: readonly string[] },
): boolean {
  if (user === '' && group === '') return false;
  const known = asking.groups.includes('system:authenticated');
  const named = (wanted: string, has: boolean) => wanted === '' || has || (wanted === '*' && known);
  return named(user, user === asking.name) && named(group, asking.groups.includes(group));
}

function matches(wanted = '', value: string): boolean {
  return wanted === '*' || wanted === value;
}

/** The policy, or what is wrong with the line. */
function policyOf(line: string): Policy | string {
  const expected = `expected {"apiVersion":"${API_VERSION}","kind":"Policy","spec":{...}}`;
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch {
    return expected;
  }
  const { apiVersion, kind, spec } = (parsed ?? {}) as Record<string, unknown>;
  if (apiVersion !== API_VERSION || kind !== 'Policy') return expected;
  if (typeof spec !== 'object' || spec === null) return expected;
  for (const [name, value] of Object.entries(spec)) {
    if (!FIELDS.includes(name)) return `spec.${name} is unknown${didYouMean(name, FIELDS)}`;
    const type = name === 'readonly' ? 'boolean' : 'string';
    if (typeof value !== type) return `spec.${name} must be a ${type}`;
  }
  return spec;
}

function fail(line: number, problem: string): never {
  throw new SkeinError('config-invalid', `authorization policy file, line ${line}: ${problem}`);
}
