/** What the checks ask about RBAC roles. Pure. */

import type { ClusterRole, Role } from '../../../../resources/generated/kinds.ts';
import { uncoveredRules } from '../../../../resources/rbac/policy-rules.ts';
import type { Cluster } from './cluster.ts';

type Permission = { readonly group: string; readonly resource: string; readonly verb: string };

/**
 * Returns the roles that users maintain. The upgrade updates the built-in roles, and an aggregated
 * role only repeats the rules of other roles.
 */
export function ownRoles(cluster: Cluster<'roles' | 'clusterroles'>): (Role | ClusterRole)[] {
  const written = cluster.clusterroles.filter((role) => role.aggregationRule === undefined);
  return [...written, ...cluster.roles].filter((role) => !isBuiltIn(role) || isFrozen(role));
}

/** True if the user has turned off the automatic update of a built-in role. */
export function isFrozen({ metadata }: Role | ClusterRole): boolean {
  return metadata.annotations?.['rbac.authorization.kubernetes.io/autoupdate'] === 'false';
}

/** True if the role grants the permission, if only for some `resourceNames`. */
export function grants(role: Role | ClusterRole, { group, resource, verb }: Permission): boolean {
  const held = (role.rules ?? []).map((rule) => ({ ...rule, resourceNames: [] }));
  const wanted = { apiGroups: [group], resources: [resource], verbs: [verb] };
  return uncoveredRules(held, [wanted]).length === 0;
}

/** The label alone does not decide, because a user's copy of a built-in role has the label too. */
function isBuiltIn({ metadata }: Role | ClusterRole): boolean {
  const hasLabel = metadata.labels?.['kubernetes.io/bootstrapping'] === 'rbac-defaults';
  return hasLabel && /^(system:|cluster-admin$)/.test(metadata.name);
}
