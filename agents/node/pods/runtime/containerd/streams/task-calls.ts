/** The calls of containerd's own Tasks service for an exec. CRI has neither. */

import { CRI_NAMESPACE, type Cri } from '../cri.ts';
import { Tasks } from '../generated/tasks.generated.ts';

const DEADLINE_MS = 30_000;

/**
 * CRI waits for the end of an exec's streams without a limit. They never end while a background
 * child holds the output open, or while input waits for a command that has exited.
 *
 * The shim waits up to two seconds for the output, as it does under Docker, and then closes the
 * streams. CRI then reports the exit code. containerd refuses for a command that runs. Never rejects.
 */
export async function deleteExec(cri: Cri, containerId: string, execId: string): Promise<void> {
  await cri
    .client(Tasks)
    .deleteProcess({ containerId, execId }, { headers: CRI_NAMESPACE, timeoutMs: DEADLINE_MS })
    .catch(() => {});
}

/** Resolves with the exit code when the command exits. Rejects if the exec is gone. */
export async function waitForExec(
  cri: Cri,
  exec: { readonly containerId: string; readonly execId: string },
  signal: AbortSignal,
): Promise<number> {
  const options = { headers: CRI_NAMESPACE, timeoutMs: DEADLINE_MS, signal };
  return (await cri.client(Tasks).wait(exec, options)).exitStatus;
}
