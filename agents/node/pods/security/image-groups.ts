/**
 * supplementalGroupsPolicy on Docker, which adds the groups of the image's /etc/group exactly when
 * the user is given without a group. Pure.
 */

import { INT32_MAX } from '../../../../src/resources/common/values-validation.ts';
import type { Pod } from '../../../common/kinds.ts';
import type { ImageAccounts } from '../ports.ts';

/** True if Docker alone would give `user`, as `name` or `name:group`, the wrong groups. */
export function needsAccounts(pod: Pod, user: string): boolean {
  // Docker reads `name:` as a user without a group.
  const hasGroup = Boolean(user.split(':')[1]);
  return isStrict(pod) !== hasGroup;
}

export function isStrict({ spec }: Pod): boolean {
  return spec.securityContext?.supplementalGroupsPolicy === 'Strict';
}

/**
 * For a user of whom `needsAccounts` holds. Under Strict the user gets its primary group, which
 * keeps Docker from adding others. Under Merge the result has the groups that Docker leaves out.
 */
export function withImageGroups(
  pod: Pod,
  user: string,
  accounts: ImageAccounts,
): { readonly user: string; readonly groups: readonly string[] } {
  const wanted = user.split(':')[0] || '0';
  const [name, , , gid = ''] =
    rowsOf(accounts.passwd).find(([login, , uid]) =>
      isNumeric(wanted) ? Number(uid) === Number(wanted) : login === wanted,
    ) ?? [];
  if (isStrict(pod)) return { user: `${wanted}:${isNumeric(gid) ? gid : 0}`, groups: [] };
  if (name === undefined) return { user, groups: [] };
  // As in containerd, the group that is named after the user does not count.
  const groups = rowsOf(accounts.group)
    .filter(([group, , , members = '']) => group !== name && members.split(',').includes(name))
    .map(([, , id = '']) => id)
    // Docker refuses to start a container with a larger id.
    .filter((id) => Number(id) <= INT32_MAX);
  return { user, groups };
}

/** The entries of /etc/passwd or /etc/group. Both have a numeric id in the third column. */
function rowsOf(text: string): string[][] {
  return text
    .split('\n')
    .map((line) => line.trim().split(':'))
    .filter(([name = '', , id = '']) => !name.startsWith('#') && isNumeric(id));
}

function isNumeric(text: string): boolean {
  return /^\d+$/.test(text);
}
