/** The default roles and bindings as objects. */

import { invariant } from '../../../src/lib/invariant.ts';
import type {
  ClusterRole,
  ClusterRoleBinding,
  PolicyRule,
  RbacSubject,
  Role,
  RoleBinding,
  RoleRef,
} from '../../common/kinds.ts';
import { CLUSTER_BINDINGS, CLUSTER_ROLES, type DefaultRole } from './cluster-roles.ts';
import { CONTROLLER_ROLES, NAMESPACED_ROLES, OWN_ROLES } from './controller-roles.ts';
import { aggregatedRules } from './decide-roles.ts';

/** Roles precede their bindings. */
export type DefaultPolicy = {
  readonly ClusterRole: readonly ClusterRole[];
  readonly ClusterRoleBinding: readonly ClusterRoleBinding[];
  readonly Role: readonly Role[];
  readonly RoleBinding: readonly RoleBinding[];
};

/** Further rules by account, as in `OWN_ROLES`. */
export type FeatureRoles = Readonly<Record<string, string>>;

const GROUP = 'rbac.authorization.k8s.io';
const API_VERSION = `${GROUP}/v1`;
const CONTROLLER = 'system:controller:';
const OWN = 'system:skein:';

const READ = ['get', 'list', 'watch'];
const WRITE = ['create', 'delete', 'deletecollection', 'patch', 'update'];
const TOGETHER: Readonly<Record<string, readonly string[]>> = {
  read: READ,
  write: WRITE,
  change: [...READ, 'patch', 'update'],
};

/** The default policy. Aggregated roles already have their final rules. */
export function defaultPolicy(ofFeatures: FeatureRoles): DefaultPolicy {
  const own = { ...OWN_ROLES, ...ofFeatures };
  const roles = [
    ...Object.entries(CLUSTER_ROLES).map(([name, role]) => clusterRole(name, role)),
    ...Object.entries(CONTROLLER_ROLES).map(([name, rules]) =>
      clusterRole(`${CONTROLLER}${name}`, { rules }),
    ),
    ...Object.entries(own).map(([name, rules]) => clusterRole(`${OWN}${name}`, { rules })),
  ];
  // `edit` includes `view`, and `admin` includes `edit`.
  for (const name of ['view', 'edit', 'admin']) {
    const role = roles.find(({ metadata }) => metadata.name === name);
    if (role !== undefined) role.rules = aggregatedRules(role, roles);
  }
  return {
    ClusterRole: roles,
    ClusterRoleBinding: [
      ...Object.entries(CLUSTER_BINDINGS).map(([name, subjects]) => clusterBinding(name, subjects)),
      ...Object.keys(CONTROLLER_ROLES).map((name) =>
        clusterBinding(`${CONTROLLER}${name}`, [`kube-system/${name}`]),
      ),
      ...Object.keys(own).map((name) =>
        clusterBinding(`${OWN}${name}`, [
          name.startsWith('system:') ? `User:${name}` : `kube-system/${name}`,
        ]),
      ),
    ],
    Role: NAMESPACED_ROLES.map(({ namespace, name, rules }) => ({
      apiVersion: API_VERSION,
      kind: 'Role',
      metadata: { namespace, ...metadataOf(name) },
      rules: rulesOfTable(rules),
    })),
    RoleBinding: NAMESPACED_ROLES.map(({ namespace, name, subjects, bound = name }) => ({
      apiVersion: API_VERSION,
      kind: 'RoleBinding',
      metadata: { namespace, ...metadataOf(bound) },
      roleRef: referTo('Role', name),
      subjects: subjects.map(subjectOf),
    })),
  };
}

function clusterRole(name: string, { rules, aggregates, aggregatedTo }: DefaultRole): ClusterRole {
  const selector = aggregates === undefined ? undefined : { matchLabels: { [aggregates]: 'true' } };
  return {
    apiVersion: API_VERSION,
    kind: 'ClusterRole',
    metadata: metadataOf(name, aggregatedTo === undefined ? {} : { [aggregatedTo]: 'true' }),
    ...(selector === undefined ? {} : { aggregationRule: { clusterRoleSelectors: [selector] } }),
    rules: rulesOfTable(rules ?? ''),
  };
}

function clusterBinding(name: string, subjects: readonly string[]): ClusterRoleBinding {
  return {
    apiVersion: API_VERSION,
    kind: 'ClusterRoleBinding',
    metadata: metadataOf(name),
    roleRef: referTo('ClusterRole', name),
    ...(subjects.length === 0 ? {} : { subjects: subjects.map(subjectOf) }),
  };
}

function metadataOf(name: string, labels: Readonly<Record<string, string>> = {}) {
  return {
    name,
    annotations: { 'rbac.authorization.kubernetes.io/autoupdate': 'true' },
    labels: { 'kubernetes.io/bootstrapping': 'rbac-defaults', ...labels },
  };
}

function referTo(kind: 'Role' | 'ClusterRole', name: string): RoleRef {
  return { apiGroup: GROUP, kind, name };
}

function subjectOf(text: string): RbacSubject {
  const [, kind, name] = /^(User|Group):(.+)$/.exec(text) ?? [];
  if (kind !== undefined && name !== undefined) return { apiGroup: GROUP, kind, name };
  const [namespace = '', account = ''] = text.split('/');
  return { kind: 'ServiceAccount', name: account, namespace };
}

/**
 * RBAC rules as text: `<verbs> <groups> <resources> [<names>]`, or `<verbs> url <paths>`, with
 * comma-separated lists. The core group is `core`; read, write and change are abbreviations for
 * sets of verbs. Parses the rules of a table. Throws InvariantError for a malformed line.
 */
function rulesOfTable(table: string): PolicyRule[] {
  return table
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .map(ruleOfLine);
}

function ruleOfLine(line: string): PolicyRule {
  const [verbs, groups, resources, names, ...rest] = line.split(/\s+/).map(listOf);
  const complete = verbs !== undefined && groups !== undefined && resources !== undefined;
  invariant(complete && rest.length === 0, 'a rule has verbs, groups and resources', { line });
  const all = verbs.flatMap((verb) => TOGETHER[verb] ?? verb).sort();
  if (groups[0] === 'url') return { verbs: all, nonResourceURLs: resources };
  return {
    verbs: all,
    apiGroups: groups.map((group) => (group === 'core' ? '' : group)).sort(),
    resources: resources.sort(),
    ...(names === undefined ? {} : { resourceNames: names }),
  };
}

function listOf(text: string): string[] {
  return text.split(',');
}
