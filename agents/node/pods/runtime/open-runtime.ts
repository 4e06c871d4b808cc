/** Opens a node's container runtime. Only the adapter in use is loaded, since each costs memory. */

import type { ImageStore } from '../images/store.ts';
import type { ContainerRuntime, RuntimeName } from '../ports.ts';
import type { RuntimeOptions } from './options.ts';

/** A runtime, and the socket of its daemon. */
export type RuntimeChoice = { readonly name: RuntimeName; readonly socketPath: string };

export type OpenRuntime = { readonly runtime: ContainerRuntime; readonly imageStore: ImageStore };

/**
 * Does not contact the daemon, which may be down. Nothing needs closing: an idle connection does
 * not keep the process alive.
 */
export async function openRuntime(
  { name, socketPath }: RuntimeChoice,
  options: Omit<RuntimeOptions, 'socketPath'> = {},
): Promise<OpenRuntime> {
  if (name === 'containerd') {
    const { ContainerdRuntime } = await import('./containerd/containerd-runtime.ts');
    const { createContainerdImages } = await import('./containerd/containerd-images.ts');
    return {
      runtime: new ContainerdRuntime({ ...options, socketPath }),
      imageStore: createContainerdImages({ ...options, socketPath }),
    };
  }
  const [{ createDockerRuntime }, { createDockerImages }] = await Promise.all([
    import('./docker/docker-runtime.ts'),
    import('./docker/docker-images.ts'),
  ]);
  const runtime = createDockerRuntime({ ...options, socketPath });
  return { runtime, imageStore: createDockerImages(socketPath, runtime) };
}
