/** What a lab does with the runtimes of its hosts and of the machine, without a pod agent. */

import { LABEL, TYPE_CONTAINER, TYPE_SANDBOX } from '../common/labels.ts';
import type { ContainerRuntime, ContainerSummary } from '../ports.ts';
import type { RuntimeChoice } from './open-runtime.ts';

/** Returns the running containers and sandboxes of a node's pods. */
export async function runningContainers(
  { name, socketPath }: RuntimeChoice,
  signal: AbortSignal,
): Promise<readonly ContainerSummary[]> {
  const list = async (runtime: ContainerRuntime) => {
    const ofType = (type: string) => runtime.list(`${LABEL.type}=${type}`, signal);
    const lists = await Promise.all([TYPE_SANDBOX, TYPE_CONTAINER].map(ofType));
    return lists.flat().filter(({ state }) => state === 'running');
  };
  if (name === 'docker') {
    const { createDockerRuntime } = await import('./docker/docker-runtime.ts');
    return list(createDockerRuntime({ socketPath }));
  }
  const { ContainerdRuntime } = await import('./containerd/containerd-runtime.ts');
  const runtime = new ContainerdRuntime({ socketPath });
  return list(runtime).finally(() => runtime.cri.close());
}

/** Loads an archive like that of `docker save` into the Docker daemon at `socketPath`. */
export async function loadIntoDocker(
  socketPath: string,
  archive: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  const { createDockerImages } = await import('./docker/docker-images.ts');
  await createDockerImages(socketPath).load(archive, signal);
}

/** Returns the archive of an image, with its name, from the daemon that the user's `docker` uses. */
export async function saveFromUsersDocker(image: string): Promise<AsyncIterable<Uint8Array>> {
  const { default: Docker } = await import('dockerode');
  return (await new Docker().getImage(image).get()) as AsyncIterable<Uint8Array>;
}
