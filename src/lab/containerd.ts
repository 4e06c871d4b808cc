/** The containerd of a host without Docker: its program, its configuration and its start. */

import { mkdir, rm, statfs, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ProcessId } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { maybeFindProgram } from '../lib/linux/find-program.ts';
import { exists } from '../lib/missing-files.ts';
import { enterHost, HOST_PROGRAMS, pathInHost } from './host.ts';
import type { OciRuntime } from './host-runtime.ts';
import { childOf, launch } from './launch.ts';
import type { HostPlan } from './plan.ts';
import { checkVisible } from './programs.ts';

/** Those of these programs that lie beside a host's containerd come first on the host's PATH. */
const PROGRAMS = ['containerd', 'containerd-shim-runc-v2', 'ctr', 'runc', 'crun'];
const OVERLAYFS_MAGIC = 0x794c7630;
/** Large archives take minutes on a busy machine. */
const IMPORT_DEADLINE_MS = 30 * 60_000;

/**
 * Returns the path of `named`, or of the machine's containerd. Throws prerequisite-missing if that
 * program is absent or too old.
 */
export async function findContainerd(named: string | undefined): Promise<string> {
  const refuse = (problem: string) =>
    new SkeinError(
      'prerequisite-missing',
      `${problem}; to run another containerd, add --containerd /path/to/containerd`,
    );
  const path = named ?? maybeFindProgram('containerd');
  if (path === undefined) throw refuse('--runtime containerd: containerd is not installed');
  const { containerdVersionProblem } = await import('../../agents/node/pods/runtime/trial.ts');
  const problem = await containerdVersionProblem(await runCommand(path, ['--version']));
  if (problem !== undefined) throw refuse(`${path}: ${problem}`);
  if (!maybeFindProgram(`${dirname(path)}/ctr`) && !maybeFindProgram('ctr')) {
    throw refuse(`${path}: the program ctr is neither beside it nor on the PATH`);
  }
  return path;
}

/** Writes the host's config.toml. All paths keep their defaults, which are the host's own. */
export async function configureContainerd(host: HostPlan, oci: OciRuntime): Promise<void> {
  const cri = 'plugins."io.containerd.grpc.v1.cri"';
  const config = [
    // containerd 1.7 knows no later version, and 2.x converts this one.
    'version = 2',
    `[${cri}]`,
    '  # Without CAP_SYS_RESOURCE, as in a container, no process may lower its OOM score.',
    '  restrict_oom_score_adj = true',
    `[${cri}.containerd]`,
    `  snapshotter = "${await snapshotterOf(host)}"`,
    `[${cri}.containerd.runtimes.runc]`,
    '  runtime_type = "io.containerd.runc.v2"',
    `[${cri}.containerd.runtimes.runc.options]`,
    `  BinaryName = ${JSON.stringify(oci.name === 'crun' ? oci.path : 'runc')}`,
  ];
  await mkdir(dirname(configOf(host)), { recursive: true });
  await writeFile(configOf(host), `${config.join('\n')}\n`);
}

export const hasContainerdConfig = (host: HostPlan): Promise<boolean> => exists(configOf(host));

const configOf = ({ dir }: HostPlan): string => `${dir}/root/etc/containerd/config.toml`;

/** Starts `program` on the host; it takes a moment until it answers. */
export async function startContainerd(
  host: HostPlan,
  init: ProcessId,
  program: string,
): Promise<ProcessId> {
  await checkVisible(init, '--containerd', program);
  const links = pathInHost(init, HOST_PROGRAMS);
  await mkdir(links, { recursive: true });
  for (const name of PROGRAMS) {
    const path = `${dirname(program)}/${name}`;
    await rm(`${links}/${name}`, { force: true });
    if (await exists(path)) await symlink(path, `${links}/${name}`);
  }
  const start = {
    what: `containerd of ${host.name}`,
    program: 'nsenter',
    args: [...enterHost(init, {}), 'containerd'],
    logFile: `${host.dir}/containerd.log`,
  };
  return childOf(await launch(start), start);
}

/** Imports an archive like that of `docker save` into the namespace that CRI uses. */
export async function loadIntoContainerd(
  host: HostPlan,
  init: ProcessId,
  archive: AsyncIterable<Uint8Array>,
): Promise<void> {
  const snapshotter = `--snapshotter=${await snapshotterOf(host)}`;
  const command = ['ctr', '--namespace=k8s.io', 'images', 'import', snapshotter, '-'];
  const options = { input: archive, deadlineMs: IMPORT_DEADLINE_MS };
  await runCommand('nsenter', [...enterHost(init), ...command], options);
}

/** An overlay cannot lie on another. Docker falls back to copies by itself; containerd does not. */
async function snapshotterOf(host: HostPlan): Promise<string> {
  return (await statfs(host.dir)).type === OVERLAYFS_MAGIC ? 'native' : 'overlayfs';
}
