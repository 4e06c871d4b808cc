/**
 * The node's interface to guard.sh: it starts an installation attempt, and leaves confirm and undo
 * requests as files.
 */

import { chmod, copyFile, mkdir, open, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { formatOf } from '../../../../extension/package-architectures.ts';
import {
  GUARD_DIRECTORY,
  GUARD_UNIT,
  GuardFiles,
  UNDER_WAY,
  UNIT_FILE,
  UNIT_LINK,
} from '../../../../host/upgrade-guard.ts';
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

const SCRIPT = new URL('./guard.sh', import.meta.url);
const FORMAT_SCRIPTS = {
  deb: new URL('./guard-deb.sh', import.meta.url),
  rpm: new URL('./guard-rpm.sh', import.meta.url),
};
const UNIT_TEXT = `[Unit]
Description=Guard of an upgrade of Skein
ConditionPathExists=${GUARD_DIRECTORY}/state
RequiresMountsFor=${GUARD_DIRECTORY}
Before=skein.service skein-witness.service
StartLimitIntervalSec=0

[Service]
ExecStartPre=-/bin/sh ${GUARD_DIRECTORY}/guard.sh hold
ExecStart=/bin/sh ${GUARD_DIRECTORY}/guard.sh run
Restart=on-failure
RestartSec=5
# Tells a witness that its version may not last.
RuntimeDirectory=skein-upgrade-guard
RuntimeDirectoryPreserve=restart
SyslogIdentifier=skein-upgrade-guard
# It must outlast a new version that takes all memory.
OOMScoreAdjust=-1000
`;

/** Calls to this class must not overlap. */
export class Guard {
  readonly #machine: Machine;
  readonly #dataDir: string;
  readonly #files: GuardFiles;

  constructor(dataDir: string, machine = THIS_MACHINE) {
    this.#machine = machine;
    this.#dataDir = dataDir;
    this.#files = new GuardFiles(dataDir, machine);
  }

  /** Returns this node's last attempt, if it has made one. */
  async read(): Promise<Installation | undefined> {
    const found = await this.#files.read();
    if (found === undefined) return undefined;
    const { why, ...attempt } = found;
    const lines = why.map((line) => line.trim());
    return {
      ...attempt,
      phase: attempt.phase as Installation['phase'],
      message: lines.filter(Boolean).join('; '),
      canUndo: attempt.canUndo && this.#machine.node.version === attempt.toVersion,
    };
  }

  /**
   * Starts an attempt. This deletes the previous attempt's files, including its rollback package.
   * Rejects if the previous attempt has not ended.
   */
  async begin({ id, path, version, confirmSeconds }: Attempt): Promise<void> {
    const { root, run, node, service = 'skein' } = this.#machine;
    await this.requireIdle();
    await this.#files.removeAll();
    await mkdir(this.#files.path(), { mode: 0o700 });
    const format = formatOf(this.#machine.architecture);
    await copyFile(path, this.#files.path(`new.${format}`));
    const copy = await open(this.#files.path(`new.${format}`));
    await copy.sync().finally(() => copy.close());
    await writePrivateFile(this.#files.path('guard.sh'), await readFile(SCRIPT));
    await writePrivateFile(this.#files.path('format.sh'), await readFile(FORMAT_SCRIPTS[format]));
    const attempt = [id, node.version, version, Math.ceil(confirmSeconds), this.#dataDir, service];
    await writePrivateFile(this.#files.path('attempt'), `${attempt.join('\n')}\n`);
    await mkdir(dirname(root + UNIT_LINK), { recursive: true });
    await writePrivateFile(root + UNIT_FILE, UNIT_TEXT);
    await chmod(root + UNIT_FILE, 0o644);
    await symlink(UNIT_FILE, root + UNIT_LINK);
    for (const made of [UNIT_LINK, GUARD_DIRECTORY]) await syncDirectory(dirname(root + made));
    await run('systemctl', 'daemon-reload');
    // The commit point. From here on only the guard writes this file.
    await writePrivateFile(this.#files.path('state'), 'Saving\n');
    await this.wake();
  }

  /** Rejects with a Refusal while an attempt is under way. */
  async requireIdle(): Promise<void> {
    if (isUnderWay(await this.read())) throw new Refusal('InstallationUnderWay', UNDER_WAY);
  }

  /**
   * Leaves a request file. The guard alone decides on it, so a confirmation cannot race with the
   * trial's deadline.
   */
  async request(what: 'confirm' | 'undo'): Promise<void> {
    // Empty, so that it needs no room on a full disk.
    await writeFile(this.#files.path(what), '');
    await syncDirectory(this.#files.path());
  }

  /** Starts the guard unless it runs. */
  async wake(): Promise<void> {
    await this.#machine.run('systemctl', 'start', '--no-block', GUARD_UNIT);
  }

  /**
   * Deletes the packages, the reserved space and the systemd unit, so no rollback is possible
   * afterwards. The record of the attempt stays, so that the same attempt is not made again.
   */
  async release(): Promise<void> {
    const format = formatOf(this.#machine.architecture);
    for (const name of [`old.${format}`, `new.${format}`, 'reserve', 'spare']) {
      await rm(this.#files.path(name), { force: true });
    }
    await this.#files.removeUnit();
  }
}
