/** The user in a container's OCI configuration, as a pod's status shows it. Pure. */

import type { LinuxContainerUser } from '../../../common/kinds.ts';

export type OciUser = {
  readonly uid: number;
  readonly gid: number;
  readonly additionalGids?: readonly number[];
};

/** The groups are in containerd's order: the primary group, then the others ascending. */
export function statusUserOf({ uid, gid, additionalGids = [] }: OciUser): LinuxContainerUser {
  const rank = (group: number) => (group === gid ? -1 : group);
  const groups = [...new Set(additionalGids)].sort((one, other) => rank(one) - rank(other));
  return { uid, gid, ...(groups.length > 0 && { supplementalGroups: groups }) };
}
