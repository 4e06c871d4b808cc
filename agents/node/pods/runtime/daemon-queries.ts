/**
 * What `skein doctor` and a reset ask of one particular runtime, beyond the port. Each function loads
 * only the adapter that it needs.
 */

import type { ContainerdFacts } from './containerd/daemon-facts.ts';
import type { DockerInfo } from './docker/containerd-store.ts';
import type { RuntimeTrial, TrialContainer } from './docker/trial-container.ts';
import type { RuntimeChoice } from './open-runtime.ts';

export type { ContainerdFacts, DockerInfo, TrialContainer };

export type DockerFacts = {
  readonly info: DockerInfo;
  /** What fails if crun is this Docker's OCI runtime, whatever the version of crun. */
  readonly crunFault: string | undefined;
  /** Present with the containerd image store. Rejects if that containerd cannot be asked. */
  readonly askStore?: (signal: AbortSignal) => Promise<unknown>;
};

/** Rejects with the error of the connection, such as ENOENT. */
export async function describeDocker(
  socketPath: string,
  signal: AbortSignal,
): Promise<DockerFacts> {
  const { dockerAt } = await import('./docker/docker-client.ts');
  const { ContainerdStore, dockerInfo, usesContainerdStore } = await import(
    './docker/containerd-store.ts'
  );
  const { crunFaultUnder } = await import('./docker/docker-limits.ts');
  const info = await dockerInfo(dockerAt(socketPath), signal);
  const facts = { info, crunFault: crunFaultUnder(info) };
  if (!usesContainerdStore(info)) return facts;
  return { ...facts, askStore: (inner) => new ContainerdStore().root(info, inner) };
}

/** Like `tryRuntime`, but calls `inspect` while the container runs. */
export async function tryDocker<T>(
  socketPath: string,
  inspect: (container: TrialContainer) => Promise<T>,
  signal: AbortSignal,
): Promise<RuntimeTrial<T>> {
  const { tryDefaultRuntime } = await import('./docker/trial-container.ts');
  return tryDefaultRuntime(socketPath, inspect, signal);
}

/** Rejects with prerequisite-missing if it is not supported, else with runtime-failed or aborted. */
export async function describeContainerd(
  socketPath: string,
  signal: AbortSignal,
): Promise<ContainerdFacts> {
  const { readFacts } = await import('./containerd/daemon-facts.ts');
  return readFacts(socketPath, signal);
}

/** Removes the links to the CNI plugins in `binDirs` that the runtime was given. Idempotent. */
export async function unlinkRuntimePlugins(
  { name, socketPath }: RuntimeChoice,
  binDirs: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (name === 'docker') return;
  const { unlinkPlugins } = await import('./containerd/cri-network.ts');
  await unlinkPlugins((await describeContainerd(socketPath, signal)).settings, binDirs);
}
