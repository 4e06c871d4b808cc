/** The real runtimes, for suites that run against all of them. */

import type { Test } from 'tap';
import type { ContainerRequest, ContainerRuntime } from '../../../../../agents/node/pods/ports.ts';
import { ContainerdRuntime } from '../../../../../agents/node/pods/runtime/containerd/containerd-runtime.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { SANDBOX_IMAGE } from '../../../../../src/resources/core/pod/image-name.ts';
import { startContainerd } from '../../../../support/containerd.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { runSandbox, scriptIn } from './requests.ts';

export const DAEMONS = ['Docker', 'the newest containerd', 'the oldest containerd'] as const;

export type TestDaemon = {
  readonly runtime: ContainerRuntime;
  /** Starts a container that runs a script, and returns its id. */
  run(script: string, more?: Partial<ContainerRequest>): Promise<string>;
  restart(): Promise<void>;
};

/** Adds the handler `plain`, which always runs runc. */
const configure = (config: string): string =>
  `${config}[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.plain]
  runtime_type = "io.containerd.runc.v2"
`;

const { signal } = new AbortController();

/**
 * Starts a daemon for the duration of `t`. The file must have called `enterOwnNetwork`, since
 * containerd serves attach on its loopback.
 */
export async function startDaemon(
  t: Test,
  name: (typeof DAEMONS)[number],
  options: { readonly runtime?: 'crun' } = {},
): Promise<TestDaemon> {
  const version = name === 'the oldest containerd' ? 'oldest' : 'newest';
  const daemon =
    name === 'Docker'
      ? await startDockerd(options.runtime ? { ...options, daemon: 'machine' } : {})
      : await startContainerd({ ...options, daemon: version, sharesNetwork: true, configure });
  const runtime =
    'ctr' in daemon
      ? new ContainerdRuntime(daemon)
      : createDockerRuntime({ socketPath: daemon.socketPath });
  t.teardown(async () => {
    if (runtime instanceof ContainerdRuntime) runtime.cri.close();
    await daemon.stop();
  });
  await daemon.importBusybox('busybox:1');
  await runtime.ensureSandboxImage(SANDBOX_IMAGE, signal);
  const sandbox = await runSandbox(runtime);
  const run: TestDaemon['run'] = async (script, more) => {
    const id = await runtime.create(scriptIn(sandbox, script, more), signal);
    await runtime.start(id, signal);
    return id;
  };
  return { runtime, run, restart: () => daemon.restart() };
}
