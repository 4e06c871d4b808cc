/** The user that a container's first process was started as. Docker's API has only its name. */

import { readFile } from 'node:fs/promises';
import type { LinuxContainerUser } from '../../../common/kinds.ts';

type OciUser = { readonly uid: number; readonly gid: number; readonly additionalGids?: number[] };

/**
 * Reads the container's OCI configuration, since the process itself may have changed its user. The
 * parent of the process is a containerd shim, which runs in the bundle of this container or of its
 * sandbox, and all bundles share a directory. Undefined if the process has ended, or if the runtime
 * keeps no bundle there.
 */
export async function processUser(
  id: string,
  pid: number,
): Promise<LinuxContainerUser | undefined> {
  try {
    const [, shim] = /^PPid:\s*(\d+)$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8')) ?? [];
    // Not joined, because the kernel must follow `cwd` before it applies `..`.
    const text = await readFile(`/proc/${shim}/cwd/../${id}/config.json`, 'utf8');
    const { process } = JSON.parse(text) as { process: { user: OciUser } };
    const { uid, gid, additionalGids = [] } = process.user;
    // In containerd's order: the primary group, then the others ascending.
    const rank = (group: number) => (group === gid ? -1 : group);
    const groups = [...new Set(additionalGids)].sort((one, other) => rank(one) - rank(other));
    return { uid, gid, ...(groups.length > 0 && { supplementalGroups: groups }) };
  } catch {
    return undefined;
  }
}
