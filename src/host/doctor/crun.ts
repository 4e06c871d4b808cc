/** Whether an installed crun would do as the OCI runtime: its known faults, and a trial under Docker. */

import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type {
  DockerInfo,
  TrialContainer,
} from '../../../agents/node/pods/runtime/daemon-queries.ts';
import { removeTree } from '../../lib/linux/remove-tree.ts';
import { tryProgram } from './try-program.ts';

export type Crun = { readonly path: string; readonly version: string };

export const CRUN_GAIN = 'crun starts pods and runs exec probes with less CPU';

/** With the systemd cgroup driver, these versions reset a container's devices at an update. */
const LOSES_DEVICES = { from: '1.18', until: '1.19' };
/** Earlier versions refuse the version of the OCI specification that a newer Docker states. */
const ACCEPTS_ANY_DOCKER = '1.14.3';

/** Undefined unless the program, a name or a path, runs and is crun. */
export async function versionOfCrun(path: string): Promise<Crun | undefined> {
  // crun creates its state directory even for this question, unless it is given one that exists.
  const trial = await tryProgram(path, ['--root=/proc', '--version']);
  const version = trial.kind === 'ran' && /^crun version (\d+(?:\.\d+)*)/.exec(trial.said)?.[1];
  return version ? { path, version } : undefined;
}

/** A known fault under this cgroup driver that the start of one container does not show. Pure. */
export function faultOf(
  { version }: Crun,
  { CgroupDriver }: Pick<DockerInfo, 'CgroupDriver'>,
): string | undefined {
  const { from, until } = LOSES_DEVICES;
  if (CgroupDriver !== 'systemd' || isBefore(version, from) || !isBefore(version, until)) return;
  return `a container loses its devices when its pod is resized (fixed in crun ${until})`;
}

/** True if an upgrade of Docker may leave this crun unable to start any container. Pure. */
export function refusesNewDocker({ version }: Crun): boolean {
  return isBefore(version, ACCEPTS_ANY_DOCKER);
}

/**
 * Has crun run a twin of the running `container`. Docker cannot be asked to use a runtime that
 * daemon.json lacks, so the twin gets the configuration that Docker has written for the container.
 * Returns crun's complaint, or undefined if the twin ran.
 */
export async function tryCrun(
  crun: Crun,
  container: TrialContainer,
  { CgroupDriver }: DockerInfo,
): Promise<string | undefined> {
  const { id, idleCommand } = container;
  const config = await container.ociConfig();
  if (config === undefined) return "Docker's configuration of a container cannot be read";
  const name = `${id}-crun`;
  const twin = {
    ...config,
    hooks: {},
    process: { ...config.process, args: idleCommand },
    linux: { ...config.linux, cgroupsPath: config.linux.cgroupsPath.replace(id, name) },
  };
  const bundle = await mkdtemp('/run/skein-crun-');
  const driver = CgroupDriver === 'systemd' ? ['--systemd-cgroup'] : [];
  try {
    await writeFile(join(bundle, 'config.json'), JSON.stringify(twin));
    const flags = [`--root=${bundle}/state`, ...driver];
    const trial = await tryProgram(crun.path, [...flags, 'run', `--bundle=${bundle}`, name]);
    if (trial.kind !== 'failed') return undefined;
    // A crun that was killed at the deadline has left the twin's process and cgroup.
    await tryProgram(crun.path, [...flags, 'delete', '--force', name]);
    return trial.complaint;
  } finally {
    await removeTree(bundle);
  }
}

/** True if some controllers are in cgroup v1 and others in v2. */
export async function hasHybridCgroups(): Promise<boolean> {
  const file = '/sys/fs/cgroup/unified/cgroup.controllers';
  return (await readFile(file, 'utf8').catch(() => '')).trim() !== '';
}

function isBefore(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', { numeric: true }) < 0;
}
