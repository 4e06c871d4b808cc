/** Finds and stops the process of this machine's node, from the `skein` command. */

import { existsSync } from 'node:fs';
import { readdir, readFile, rm, stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { runCommand } from '../lib/linux/command.ts';
import { shareLock } from '../lib/linux/file-lock.ts';

/** The node's systemd unit. */
export const UNIT = 'skein.service';
/** Where the unit that `skein service` prints is installed. A package's unit is elsewhere. */
const OWN_UNIT_FILE = `/etc/systemd/system/${UNIT}`;
/**
 * A drop-in for the scope units of all containers of Docker and of containerd. `paths` are relative
 * to a systemd unit directory.
 */
export const SCOPE_DROP_IN = {
  paths: ['docker-.scope.d/skein.conf', 'cri-containerd-.scope.d/skein.conf'],
  text: `# At a shutdown, Skein stops its pods before systemd stops their containers.
[Unit]
Before=${UNIT}
`,
};
/** Longer than the node's own deadline for a stop. */
const EXIT_MS_MAX = 45_000;
const EXIT_POLL_MS = 50;

/** The drop-in with which `--service` gives a unit its saved variables. */
export const environmentDropInOf = (unit: string): string =>
  `/etc/systemd/system/${unit}.d/skein-environment.conf`;

/** True if systemd is this machine's init (sd_booted(3)). */
export const hasSystemd = (): boolean => existsSync('/run/systemd/system');

/**
 * Returns the pid of the node that runs in the data directory. Undefined if none runs, or if it is
 * not in this pid namespace.
 */
export async function nodeProcess(dataDir: string): Promise<number | undefined> {
  const outcome = await shareLock(`${dataDir}/lock`);
  if (outcome.kind === 'locked') return void (await outcome.lock.release());
  // The lock holder's pid may belong to another pid namespace, and so name an unrelated process
  // here. Check that the process really has the lock file open.
  const lock = await stat(`${dataDir}/lock`);
  const descriptors = `/proc/${outcome.holder}/fd`;
  for (const name of await readdir(descriptors).catch(() => [])) {
    const open = await stat(`${descriptors}/${name}`).catch(() => undefined);
    if (open?.ino === lock.ino && open.dev === lock.dev) return outcome.holder;
  }
  return undefined;
}

/** The main process of systemd's skein.service: 0 while it is stopped, undefined without the unit. */
export async function serviceProcess(): Promise<number | undefined> {
  if (!hasSystemd()) return undefined;
  const shown = await runCommand('systemctl', ['show', '--property=LoadState,MainPID', UNIT]);
  return shown.includes('LoadState=loaded') ? Number(/MainPID=(\d+)/.exec(shown)?.[1]) : undefined;
}

/** Stops and disables the service. `removeUnit` also deletes a unit file that no package owns. */
export async function disableService(removeUnit: boolean): Promise<void> {
  await runCommand('systemctl', ['disable', '--now', UNIT], { deadlineMs: EXIT_MS_MAX });
  if (!removeUnit || !existsSync(OWN_UNIT_FILE)) return;
  for (const path of SCOPE_DROP_IN.paths) await rm(`/etc/systemd/system/${path}`, { force: true });
  await rm(environmentDropInOf(UNIT), { force: true });
  await rm(OWN_UNIT_FILE);
  await runCommand('systemctl', ['daemon-reload']);
}

/** Ends the node's process, if one runs: SIGTERM, later SIGKILL. */
export async function stopNodeProcess(dataDir: string): Promise<void> {
  for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
    const pid = await nodeProcess(dataDir);
    if (pid === undefined) return;
    try {
      process.kill(pid, signal);
    } catch {
      // It has exited meanwhile.
    }
    await waitForExit(pid);
  }
}

/** Polls for up to 45 s: the exit of a process that is not a child raises no event. */
export async function waitForExit(pid: number): Promise<void> {
  for (let ms = 0; ms < EXIT_MS_MAX; ms += EXIT_POLL_MS) {
    const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => undefined);
    if (status === undefined || /^State:\s+Z.*^Threads:\s+1$/ms.test(status)) return;
    await delay(EXIT_POLL_MS);
  }
}
