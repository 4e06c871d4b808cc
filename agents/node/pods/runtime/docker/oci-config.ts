/** The OCI configuration that Docker has written for a running container. Its API omits that. */

import { readFile } from 'node:fs/promises';
import type { LinuxContainerUser } from '../../../../common/kinds.ts';
import { type OciUser, statusUserOf } from '../oci-user.ts';

/** The fields of config.json that Skein uses. */
export type OciConfig = {
  readonly process: { readonly user: OciUser };
  readonly linux: { readonly cgroupsPath: string };
};

/**
 * `pid` is the container's first process. Its parent is a containerd shim, which runs in the bundle
 * of this container or of its sandbox, and all bundles share a directory. Undefined if the process
 * has ended, or if the runtime keeps no bundle there.
 */
export async function readOciConfig(id: string, pid: number): Promise<OciConfig | undefined> {
  try {
    const [, shim] = /^PPid:\s*(\d+)$/m.exec(await readFile(`/proc/${pid}/status`, 'utf8')) ?? [];
    // Not joined, because the kernel must follow `cwd` before it applies `..`.
    return JSON.parse(await readFile(`/proc/${shim}/cwd/../${id}/config.json`, 'utf8'));
  } catch {
    return undefined;
  }
}

/**
 * The user that a container's first process was started as. Docker's API has only the user's name,
 * and the process itself may have changed its user. Undefined if the configuration cannot be read.
 */
export async function processUser(
  id: string,
  pid: number,
): Promise<LinuxContainerUser | undefined> {
  const config = await readOciConfig(id, pid);
  return config && statusUserOf(config.process.user);
}
