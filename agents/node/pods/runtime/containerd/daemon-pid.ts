/** Finds containerd's own process. */

import { readlink } from 'node:fs/promises';
import { CRI_NAMESPACE, type Cri } from './cri.ts';
import { Introspection } from './generated/introspection.generated.ts';

/** Undefined if containerd runs in another PID namespace. Rejects with a GrpcError. */
export async function daemonPid(cri: Cri, signal: AbortSignal): Promise<number | undefined> {
  const options = { signal, headers: CRI_NAMESPACE };
  const { pid, pidns } = await cri.client(Introspection).server({}, options);
  return (await readlink('/proc/self/ns/pid')) === `pid:[${pidns}]` ? Number(pid) : undefined;
}
