/** Tells whether a runtime answers, and whether it starts containers: for `skein doctor` and labs. */

import { http } from '../../../../src/lib/node-http.ts';
import type { RuntimeChoice } from './open-runtime.ts';

/**
 * Resolves if the runtime answers, and leaves no connection open. Rejects with prerequisite-missing
 * if it answers but is not supported.
 */
export async function pingRuntime(
  { name, socketPath }: RuntimeChoice,
  signal: AbortSignal,
): Promise<void> {
  if (name === 'docker') return pingDocker(socketPath, signal);
  const { Cri } = await import('./containerd/cri.ts');
  const { supportedVersion } = await import('./containerd/daemon.ts');
  const cri = new Cri(socketPath);
  await supportedVersion(cri, signal).finally(() => cri.close());
}

/**
 * Starts a container with the runtime's default OCI runtime, runs a command in it, and removes it.
 * Returns the runtime's complaint, or undefined if all of that worked.
 */
export async function tryRuntime(
  { name, socketPath }: RuntimeChoice,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (name === 'containerd') {
    const { tryPod } = await import('./containerd/trial-pod.ts');
    return tryPod(socketPath, signal);
  }
  const { tryDefaultRuntime } = await import('./docker/trial-container.ts');
  const trial = await tryDefaultRuntime(socketPath, async () => {}, signal);
  return trial.kind === 'refused' ? trial.complaint : undefined;
}

/** Why Skein cannot use the containerd that printed `text` for `--version`; undefined if it can. */
export async function containerdVersionProblem(text: string): Promise<string | undefined> {
  const { versionProblem } = await import('./containerd/daemon.ts');
  const [, , version = ''] = text.trim().split(/\s+/);
  return versionProblem('containerd', version);
}

async function pingDocker(socketPath: string, signal: AbortSignal): Promise<void> {
  const { dockerAt } = await import('./docker/docker-client.ts');
  // The library takes no signal for this call. Destroying the agent ends an unanswered ping.
  const agent = new http.Agent();
  const end = () => agent.destroy();
  signal.addEventListener('abort', end);
  try {
    await dockerAt(socketPath, { agent }).ping();
  } finally {
    signal.removeEventListener('abort', end);
    end();
  }
}
