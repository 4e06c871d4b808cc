/**
 * A user can have a ceiling: a service account that must also hold every permission that the user
 * exercises. The ceiling is stored in the user's `extra`, so that aggregated API servers send it
 * back in their SubjectAccessReviews. It never grants anything.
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
