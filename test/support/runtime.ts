/** A container runtime for a test that runs on either. */

import type { ContainerRuntime, RuntimeName } from '../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerRuntime } from '../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { startContainerd } from './containerd.ts';
import { startDockerd } from './dockerd.ts';

export type TestRuntime = {
  readonly runtime: ContainerRuntime;
  /** A directory that is deleted with the daemon. */
  readonly directory: string;
  importBusybox(name: string): Promise<void>;
  /** Loads an archive like that of `docker save`. */
  load(archive: Buffer): Promise<void>;
  stop(): Promise<void>;
};

/**
 * Starts a daemon. `name`: default the variable SKEIN_TEST_CONTAINER_RUNTIME, else docker. The test
 * must have called `enterOwnNetwork`, since containerd serves attach on its loopback.
 */
export async function startRuntime(
  name = (process.env['SKEIN_TEST_CONTAINER_RUNTIME'] ?? 'docker') as RuntimeName,
): Promise<TestRuntime> {
  if (name === 'docker') {
    const dockerd = await startDockerd();
    return {
      ...dockerd,
      runtime: createDockerRuntime({ socketPath: dockerd.socketPath }),
      async load(archive) {
        for await (const _ of await dockerd.docker.loadImage(archive as never)); // Loaded at the end.
      },
    };
  }
  const containerd = await startContainerd({ sharesNetwork: true });
  const runtime = new ContainerdRuntime(containerd);
  return {
    runtime,
    directory: containerd.directory,
    importBusybox: (image) => containerd.importBusybox(image),
    load: async (archive) => void (await containerd.ctr(['images', 'import', '-'], archive)),
    async stop() {
      runtime.cri.close();
      await containerd.stop();
    },
  };
}
