/**
 * A user can be limited to what a service account may do as well. The limit is an extra of the user,
 * so that it returns in the SubjectAccessReviews of aggregated APIs. It never grants anything.
 */

import type { UserInfo } from '../types.ts';
import { serviceAccountGroups } from './service-account-groups.ts';

/** The extra of a user that names the service account whose permissions limit the user's own. */
export const CEILING_EXTRA = 'skein.io/limited-to';

/** The service account that limits the user, if any. */
export function ceilingOf({ extra }: UserInfo): UserInfo | undefined {
  const name = extra?.[CEILING_EXTRA]?.[0];
  if (name === undefined) return undefined;
  const [, , namespace = ''] = name.split(':');
  return { name, groups: serviceAccountGroups(namespace) };
}
