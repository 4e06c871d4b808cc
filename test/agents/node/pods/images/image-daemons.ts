/** A runtime with its image store, for tests that run on Docker and on containerd. */

import type { ImageStore } from '../../../../../agents/node/pods/images/store.ts';
import type { ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { createContainerdImages } from '../../../../../agents/node/pods/runtime/containerd/containerd-images.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerImages } from '../../../../../agents/node/pods/runtime/docker/docker-images.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { type DaemonName, startDockerd } from '../../../../support/dockerd.ts';

export type ImageDaemonName = DaemonName | 'containerd-newest' | 'containerd-oldest';

export type ImageDaemon = {
  readonly runtime: ContainerRuntime;
  readonly store: ImageStore;
  readonly socketPath: string;
  readonly netns: string;
  readonly directory: string;
  importBusybox(name: string): Promise<void>;
  /** Gives the image `name` the further name `tag`. */
  tag(name: string, tag: string): Promise<void>;
  stop(): Promise<void>;
};

const { signal } = new AbortController();

/** Starts a daemon in the network namespace of this process, which must have unshared it. */
export async function startImageDaemon(name: ImageDaemonName): Promise<ImageDaemon> {
  const started = await start(name);
  const { store } = started;
  const tag = async (image: string, tag: string) =>
    store.rename((await store.find(image, signal))?.id ?? image, [tag], signal);
  return { ...started, tag };
}

async function start(name: ImageDaemonName): Promise<Omit<ImageDaemon, 'tag'>> {
  if (name !== 'containerd-newest' && name !== 'containerd-oldest') {
    const dockerd = await startDockerd({ daemon: name, sharesNetwork: true });
    const { socketPath } = dockerd;
    const runtime = createDockerRuntime({ socketPath });
    return { ...dockerd, runtime, store: createDockerImages(socketPath) };
  }
  const daemon = name === 'containerd-newest' ? 'newest' : 'oldest';
  const containerd = await startContainerd({ daemon, sharesNetwork: true });
  const runtime = new ContainerdRuntime(containerd);
  const { socketPath, netns, directory } = containerd;
  return {
    runtime,
    store: createContainerdImages(containerd),
    socketPath,
    netns,
    directory,
    importBusybox: (image) => containerd.importBusybox(image),
    async stop() {
      runtime.cri.close();
      await containerd.stop();
    },
  };
}
