/**
 * Keeps a reset from deleting the data directory while pods run in containerd. Pods outlive a stopped
 * containerd. Their volumes are in the data directory, and so is the record that tells the next
 * attempt where to find the pods.
 */

import { pingRuntime } from '../../agents/node/pods/runtime/trial.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { hasPodShims } from './leave-runtime.ts';

/** The runtimes that the node has used, as `runtime-choice.ts` names them. */
type Endpoints = readonly (string | undefined)[];

const PING_DEADLINE_MS = 10_000;

/** Call before the cleanup. Rejects if pods run in a containerd that cannot be asked to end them. */
export async function requirePodsRemovable(endpoints: Endpoints, dataDir: string): Promise<void> {
  for (const socketPath of await socketsWithPods(endpoints)) {
    const signal = AbortSignal.timeout(PING_DEADLINE_MS);
    await pingRuntime({ name: 'containerd', socketPath }, signal).catch((error: unknown) => {
      throw refusal(socketPath, dataDir, messageOf(error));
    });
  }
}

/** Call after the cleanup. Rejects if the cleanup had failures, and pods still run. */
export async function requirePodsRemoved(
  endpoints: Endpoints,
  dataDir: string,
  failures: readonly string[],
): Promise<void> {
  const [socketPath] = failures.length > 0 ? await socketsWithPods(endpoints) : [];
  if (socketPath !== undefined) throw refusal(socketPath, dataDir, failures.join('; '));
}

async function socketsWithPods(endpoints: Endpoints): Promise<string[]> {
  const sockets: string[] = [];
  for (const endpoint of endpoints) {
    if (endpoint?.startsWith('/') && (await hasPodShims(endpoint))) sockets.push(endpoint);
  }
  return sockets;
}

function refusal(socketPath: string, dataDir: string, cause: string): SkeinError {
  return new SkeinError(
    'runtime-failed',
    `pods still run in containerd at ${socketPath} (${cause}), so ${dataDir} is kept: start or restart containerd, and run the reset again. If containerd is gone for good, reboot first`,
  );
}
