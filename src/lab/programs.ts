/** The programs on a lab host: a Docker daemon and a Skein process. */

import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ProcessId } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { exists } from '../lib/missing-files.ts';
import { daemonEnvironment } from './environment.ts';
import { cgroupOf, enterHost, pathInHost } from './host.ts';
import type { LabDaemons } from './host-runtime.ts';
import { childOf, launch } from './launch.ts';
import { LAUNCHER } from './machine-files.ts';
import type { HostPlan, LabPlan } from './plan.ts';
import type { DockerSetup } from './state.ts';

/** Flags by setup; a stock daemon creates its bridge and its firewall rules. */
const DOCKER_FLAGS: Readonly<Record<DockerSetup, readonly string[]>> = {
  bare: ['--bridge=none', '--iptables=false', '--ip-forward=false'],
  stock: [],
};

/** Starts the host's Docker daemon; it takes a moment until it answers. */
export async function startDockerd(
  plan: LabPlan,
  host: HostPlan,
  options: LabDaemons & {
    readonly init: ProcessId;
    readonly docker?: DockerSetup;
    /** The path of the crun that becomes the default runtime. Default: runc stays the default. */
    readonly crun?: string | undefined;
  },
): Promise<ProcessId> {
  const { init, docker: setup = 'bare', dockerds, containerdStores = [], crun } = options;
  const other = dockerds?.[host.name];
  if (other) await checkVisible(init, '--dockerd', other);
  // After a kill the host's pid files may name other processes now.
  for (const stale of ['docker.pid', 'docker/containerd/containerd.pid']) {
    await rm(pathInHost(init, `/run/${stale}`), { force: true });
  }
  const start = {
    what: `dockerd of ${host.name}`,
    program: 'nsenter',
    args: [
      ...enterHost(init),
      ...(other ? ['env', `PATH=${dirname(other)}:${daemonEnvironment(process.env)['PATH']}`] : []),
      'dockerd',
      ...(containerdStores.includes(host.name) ? ['--feature=containerd-snapshotter=true'] : []),
      ...DOCKER_FLAGS[setup],
      // Not a runtime for each container, which would give every container a shim of its own.
      ...(crun ? [`--add-runtime=crun=${crun}`, '--default-runtime=crun'] : []),
      '--live-restore',
      `--cgroup-parent=${cgroupOf(plan, host)}`,
      '--host=unix:///var/run/docker.sock',
    ],
    logFile: `${host.dir}/dockerd.log`,
  };
  return childOf(await launch(start), start);
}

/** What a user adds to one start of a node or a witness. */
export type StartExtras = {
  /** Default: none. */
  readonly flags?: readonly string[] | undefined;
  /** They appear on no command line, because a proxy may have a password. Default: none. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
};

export type SkeinStart = Pick<StartExtras, 'variables'> & {
  /** Default: the `skein` that runs the lab. */
  readonly program?: string | undefined;
  /** `up ...` or `join ...`. */
  readonly args: readonly string[];
  /** NAME=value, in addition to `daemonEnvironment`. */
  readonly environment: readonly string[];
  /** A command that runs the program, as another user. Default: none. */
  readonly through?: readonly string[];
};

/** Starts Skein; does not wait for readiness. */
export async function startSkein(
  host: HostPlan,
  init: ProcessId,
  { program = LAUNCHER, args, environment, variables, through = [] }: SkeinStart,
): Promise<ProcessId> {
  await checkVisible(init, '--program', program);
  const start = {
    what: `skein on ${host.name}`,
    program: 'nsenter',
    // The launch passes none of the user's variables on, and `variables` must not be unset.
    args: [...enterHost(init, {}), ...through, 'env', ...environment, program, ...args],
    variables,
    logFile: `${host.dir}/skein.log`,
  };
  return childOf(await launch(start), start);
}

/**
 * Throws config-invalid if the host cannot see the machine's `path`, because that directory is not
 * mounted into the host.
 */
export async function checkVisible(init: ProcessId, flag: string, path: string): Promise<void> {
  if (await exists(pathInHost(init, path))) return;
  const remedy = 'keep the program below /home, /root, /tmp or /usr';
  throw new SkeinError('config-invalid', `${flag}: the host cannot see ${path}; ${remedy}`);
}
