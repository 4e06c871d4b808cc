/**
 * Distinguishes the cluster's own in-process components from an HTTPS user with the same name.
 * Authorization webhooks are not asked about these components, so that no webhook can stop the
 * cluster.
 */

import type { UserInfo } from '../types.ts';

const marked = new WeakSet<UserInfo>();

/** A copy of the user that `isOwnActor` recognizes. A copy of that copy is an ordinary user. */
export function asOwnActor(user: UserInfo): UserInfo {
  const own = { ...user };
  marked.add(own);
  return own;
}

/** True for a result of `asOwnActor`. */
export const isOwnActor = (user: UserInfo): boolean => marked.has(user);
