/**
 * The node's side of guard.sh. One version writes these files and another reads them, so their
 * format may only gain lines at the end.
 */

import { chmod, copyFile, mkdir, open, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { exists, ifMissing } from '../../../../lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../../lib/private-file.ts';
import { type Installation, isUnderWay } from '../../protocol/installer.ts';
import { type Machine, Refusal, THIS_MACHINE } from './machine.ts';

type Attempt = {
  readonly id: string;
  /** The verified package. */
  readonly path: string;
  readonly version: string;
  readonly confirmSeconds: number;
};

const DIRECTORY = '/var/lib/skein-upgrade';
const SCRIPT = new URL('./guard.sh', import.meta.url);
const UNIT = 'skein-upgrade-guard.service';
const UNIT_FILE = `/etc/systemd/system/${UNIT}`;
const UNIT_LINK = `/etc/systemd/system/multi-user.target.wants/${UNIT}`;
const UNIT_TEXT = `[Unit]
Description=Guard of an upgrade of Skein
ConditionPathExists=${DIRECTORY}/state
RequiresMountsFor=${DIRECTORY}
Before=skein.service skein-witness.service
StartLimitIntervalSec=0

[Service]
ExecStartPre=-/bin/sh ${DIRECTORY}/guard.sh hold
ExecStart=/bin/sh ${DIRECTORY}/guard.sh run
Restart=on-failure
RestartSec=5
# Tells a witness that its version may not last.
RuntimeDirectory=skein-upgrade-guard
RuntimeDirectoryPreserve=restart
SyslogIdentifier=skein-upgrade-guard
# It must outlast a new version that takes all memory.
OOMScoreAdjust=-1000
`;

/** Make one call at a time. */
export class Guard {
  readonly #machine: Machine;
  readonly #dataDir: string;
  readonly #directory: string;

  /** The data directory tells this node from others on the machine, such as those of a lab. */
  constructor(dataDir: string, machine = THIS_MACHINE) {
    this.#machine = machine;
    this.#dataDir = dataDir;
    this.#directory = machine.root + DIRECTORY;
  }

  /** Returns this node's last attempt, if it has made one. */
  async read(): Promise<Installation | undefined> {
    const [id = '', fromVersion = '', toVersion = '', , dataDir] = await this.#lines('attempt');
    // Before the state: the guard deletes the file only after it has recorded an end.
    const hasOld = await exists(this.#path('old.deb'));
    const [recorded, ...why] = await this.#lines('state');
    if (!recorded || dataDir !== this.#dataDir) return undefined;
    const hasWayBack = hasOld && (recorded === 'Trial' || recorded === 'Confirmed');
    const isUndone = hasWayBack && (await exists(this.#path('undo')));
    const phase = isUndone ? 'RollingBack' : recorded === 'Saving' ? 'Installing' : recorded;
    return {
      ...{ id, fromVersion, toVersion, phase: phase as Installation['phase'] },
      message: why
        .map((line) => line.trim())
        .filter(Boolean)
        .join('; '),
      canUndo: hasWayBack && !isUndone && this.#machine.node.version === toVersion,
    };
  }

  /** Replaces the attempt before, and its way back. Rejects if that has not ended. */
  async begin({ id, path, version, confirmSeconds }: Attempt): Promise<void> {
    const { root, run, node, service = 'skein' } = this.#machine;
    await this.requireIdle();
    await this.#removeAll();
    await mkdir(this.#directory, { mode: 0o700 });
    await copyFile(path, this.#path('new.deb'));
    const copy = await open(this.#path('new.deb'));
    await copy.sync().finally(() => copy.close());
    await writePrivateFile(this.#path('guard.sh'), await readFile(SCRIPT));
    const attempt = [id, node.version, version, Math.ceil(confirmSeconds), this.#dataDir, service];
    await writePrivateFile(this.#path('attempt'), `${attempt.join('\n')}\n`);
    await mkdir(dirname(root + UNIT_LINK), { recursive: true });
    await writePrivateFile(root + UNIT_FILE, UNIT_TEXT);
    await chmod(root + UNIT_FILE, 0o644);
    await symlink(UNIT_FILE, root + UNIT_LINK);
    for (const made of [UNIT_LINK, DIRECTORY]) await syncDirectory(dirname(root + made));
    await run('systemctl', 'daemon-reload');
    // The commit point. From here on only the guard writes this file.
    await writePrivateFile(this.#path('state'), 'Saving\n');
    await this.wake();
  }

  /** Rejects with a Refusal while an attempt is under way. */
  async requireIdle(): Promise<void> {
    if (!isUnderWay(await this.read())) return;
    const text = `an upgrade of this node is under way; wait for its end (journalctl -u ${UNIT})`;
    throw new Refusal('InstallationUnderWay', text);
  }

  /** Leaves a request. The guard decides, so a confirmation cannot race with its deadline. */
  async request(what: 'confirm' | 'undo'): Promise<void> {
    // Empty, so that it needs no room on a full disk.
    await writeFile(this.#path(what), '');
    await syncDirectory(this.#directory);
  }

  /** Starts the guard unless it runs. */
  async wake(): Promise<void> {
    await this.#machine.run('systemctl', 'start', '--no-block', UNIT);
  }

  /** Deletes the way back and the unit. The record stays, so that the attempt is not made again. */
  async release(): Promise<void> {
    for (const name of ['old.deb', 'new.deb', 'reserve', 'spare']) {
      await rm(this.#path(name), { force: true });
    }
    await this.#removeUnit();
  }

  /** Removes every trace of this node's attempt. Rejects while the package's files are changing. */
  async uninstall(): Promise<void> {
    const installation = await this.read();
    if (installation === undefined) return;
    if (installation.phase !== 'Trial') await this.requireIdle();
    await this.#removeAll();
  }

  async #removeAll(): Promise<void> {
    await this.#removeUnit();
    await rm(this.#path('state'), { force: true });
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #removeUnit(): Promise<void> {
    const { root, run } = this.#machine;
    await rm(root + UNIT_LINK, { force: true });
    if (!(await exists(root + UNIT_FILE))) return;
    await run('systemctl', 'stop', UNIT);
    await rm(root + UNIT_FILE);
    await run('systemctl', 'daemon-reload');
  }

  async #lines(name: string): Promise<string[]> {
    return (await readFile(this.#path(name), 'utf8').catch(ifMissing(''))).split('\n');
  }

  #path(name: string): string {
    return `${this.#directory}/${name}`;
  }
}
