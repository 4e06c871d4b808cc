/**
 * supplementalGroupsPolicy on Docker, which adds the groups of the image's /etc/group exactly when
 * the user is given without a group. Pure.
 */

import type { Pod } from '../../../common/kinds.ts';
import type { ImageAccounts } from '../ports.ts';

/** True if Docker alone would give `user`, as `name` or `name:group`, the wrong groups. */
export function needsAccounts(pod: Pod, user: string): boolean {
  return isStrict(pod) !== user.includes(':');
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
  const column = /^\d+$/.test(wanted) ? 2 : 0;
  const [name, , , gid] = rowsOf(accounts.passwd).find((row) => row[column] === wanted) ?? [];
  if (isStrict(pod)) return { user: `${wanted}:${gid ?? 0}`, groups: [] };
  if (name === undefined) return { user, groups: [] };
  // As in containerd, the group that is named after the user does not count.
  const groups = rowsOf(accounts.group)
    .filter(([group, , , members = '']) => group !== name && members.split(',').includes(name))
    .map(([, , id = '']) => id);
  return { user, groups };
}

/** The entries of /etc/passwd or /etc/group. Both have a numeric id in the third column. */
function rowsOf(text: string): string[][] {
  return text
    .split('\n')
    .map((line) => line.trim().split(':'))
    .filter(([name = '', , id = '']) => !name.startsWith('#') && /^\d+$/.test(id));
}
