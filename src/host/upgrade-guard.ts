/**
 * The files and the systemd unit of the upgrade guard, which rolls a failed upgrade back. They
 * outlast the version that wrote them, so their format may only gain lines at the end, and every
 * version must be able to remove them.
 */

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { SkeinError } from '../lib/errors.ts';
import { runCommand } from '../lib/linux/command.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { exists, ifMissing } from '../lib/missing-files.ts';

export type System = {
  /** The prefix of all absolute system paths. Empty except in tests. */
  readonly root: string;
  /** Runs a program as `runCommand` does, on the system at `root`. */
  readonly run: (program: string, ...args: string[]) => Promise<string>;
};

export const GUARD_DIRECTORY = '/var/lib/skein-upgrade';
export const GUARD_UNIT = 'skein-upgrade-guard.service';
export const UNIT_FILE = `/etc/systemd/system/${GUARD_UNIT}`;
export const UNIT_LINK = `/etc/systemd/system/multi-user.target.wants/${GUARD_UNIT}`;
export const UNDER_WAY = `an upgrade of this node is under way; wait for its end (journalctl -u ${GUARD_UNIT})`;

const COMMAND_DEADLINE_MS = 120_000;

export const THIS_SYSTEM: System = {
  root: '',
  run: (program, ...args) =>
    runCommand(program, args, {
      deadlineMs: COMMAND_DEADLINE_MS,
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LC_ALL: 'C' },
    }),
};

export class GuardFiles {
  readonly #system: System;
  readonly #dataDir: string;

  /** `dataDir` distinguishes this node from other nodes on the machine, such as those of a lab. */
  constructor(dataDir: string, system = THIS_SYSTEM) {
    this.#system = system;
    this.#dataDir = dataDir;
  }

  /** The path of the guard's file `name`, or without a name that of the guard's directory. */
  path(name = ''): string {
    return join(this.#system.root, GUARD_DIRECTORY, name);
  }

  /**
   * Returns this node's last upgrade attempt, if any. `why` holds the guard's explanation, line by
   * line.
   */
  async read() {
    const [id = '', fromVersion = '', toVersion = '', , dataDir] = await this.#lines('attempt');
    // Check for the old package before reading the state: the guard deletes that package only after
    // it has recorded the end of the attempt.
    const hasOld = (await exists(this.path('old.deb'))) || (await exists(this.path('old.rpm')));
    const [recorded, ...why] = await this.#lines('state');
    if (!recorded || dataDir !== this.#dataDir) return undefined;
    const hasWayBack = hasOld && (recorded === 'Trial' || recorded === 'Confirmed');
    const isUndone = hasWayBack && (await exists(this.path('undo')));
    const phase = isUndone ? 'RollingBack' : recorded === 'Saving' ? 'Installing' : recorded;
    return { id, fromVersion, toVersion, phase, why, canUndo: hasWayBack && !isUndone };
  }

  /**
   * Removes every trace of this node's upgrade attempt. Rejects while the package is being
   * installed or rolled back.
   */
  async uninstall(): Promise<void> {
    const { phase } = (await this.read()) ?? {};
    if (phase === 'Installing' || phase === 'RollingBack')
      throw new SkeinError('config-invalid', UNDER_WAY);
    if (phase !== undefined) await this.removeAll();
  }

  async removeAll(): Promise<void> {
    await this.removeUnit();
    await rm(this.path('state'), { force: true });
    await removeTree(this.path());
  }

  async removeUnit(): Promise<void> {
    const { root, run } = this.#system;
    await rm(root + UNIT_LINK, { force: true });
    if (!(await exists(root + UNIT_FILE))) return;
    await run('systemctl', 'stop', GUARD_UNIT);
    await rm(root + UNIT_FILE);
    await run('systemctl', 'daemon-reload');
  }

  async #lines(name: string): Promise<string[]> {
    return (await readFile(this.path(name), 'utf8').catch(ifMissing(''))).split('\n');
  }
}
