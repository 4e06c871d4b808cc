/** The names by which the users of a hub reach a site, and by which the site knows them. */

import type { ClusterRoleBinding } from '../../../resources/generated/kinds.ts';

/** At a site, the group of everybody who comes through the hub. */
export const HUB_USERS = 'skein:hub-users';
export const HUB_USERS_BINDING = 'skein-hub-users';

/** The extra of a user that names the service account whose permissions limit the user's own. */
export const CEILING_EXTRA = 'skein.io/limited-to';

/** A TLS connection to a hub with the server name `<site>.<this>` reaches only that site. */
export const SITES_DOMAIN = 'sites.skein.internal';

/** The path below which a hub serves a site's API. */
export const sitePath = (site: string): string => `/apis/skein.io/v1/sites/${site}/proxy`;

/** True if a kubeconfig's `server` is a site at its hub. */
export const isSiteServer = (url: string): boolean =>
  new RegExp(`${sitePath('[^/]+')}/?$`).test(url);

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
