/** The group by which a site identifies the users of its hub, and its ClusterRoleBinding. */

import type { ClusterRoleBinding } from '../../../resources/generated/kinds.ts';

/** At a site, the group of everybody who comes through the hub. */
export const HUB_USERS = 'skein:hub-users';
export const HUB_USERS_BINDING = 'skein-hub-users';

/** Gives a ClusterRole of a site to all users of its hub. */
export function hubUsersBinding(clusterRole: string): ClusterRoleBinding {
  const apiGroup = 'rbac.authorization.k8s.io';
  return {
    apiVersion: `${apiGroup}/v1`,
    kind: 'ClusterRoleBinding',
    metadata: { name: HUB_USERS_BINDING },
    roleRef: { apiGroup, kind: 'ClusterRole', name: clusterRole },
    subjects: [{ apiGroup, kind: 'Group', name: HUB_USERS }],
  };
}
