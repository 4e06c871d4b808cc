/** The program that disconnects a session's NBD device when its daemon ends, also while Skein is down. */

import { statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Daemon } from '../../../../agents/node/common/daemon.ts';
import {
  BACKEND_FILE,
  DISCONNECT_SCRIPT,
  disconnectNbd,
  MESSAGE_FILE,
} from '../../../../agents/node/common/nbd-disconnect.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import type { VolumePaths } from './run-files.ts';
import { daemonOf } from './storage-daemon.ts';

/** The supervisor restarts the script until it has succeeded: the file `once` ends the restarts. */
const SCRIPT = `trap '' TERM; (${DISCONNECT_SCRIPT}) && : > once`;

export class Disconnector {
  readonly messageFile: string;
  readonly #directory: string;
  readonly #daemon: Daemon;
  /** Needed because the keeper may restart the program while a step removes the session. */
  readonly #mutex = new KeyedMutex();

  /** @param directory the session's run directory. */
  constructor(paths: VolumePaths, directory: string) {
    this.messageFile = join(directory, MESSAGE_FILE);
    this.#directory = directory;
    this.#daemon = daemonOf(paths, 'disconnector');
  }

  /** Call it before the session's daemon starts, which locks the message file. */
  async prepare(backend: string): Promise<void> {
    await writeFile(join(this.#directory, BACKEND_FILE), backend, { mode: 0o600 });
    await writeFile(this.messageFile, '', { mode: 0o600 });
  }

  /** Call it when the session's daemon runs, and before the device is connected. */
  start(): Promise<void> {
    return this.#locked(() => this.#start());
  }

  /** Starts the program again if it was killed with its supervisor before it had done its work. */
  revive(): Promise<void> {
    return this.#locked(async () => {
      if (this.#daemon.isAlive()) return;
      if (statSync(this.messageFile, { throwIfNoEntry: false })?.size) await this.#start();
    });
  }

  /** Disconnects the device of a daemon that has ended, unless the program has, and ends the program. */
  finish(): Promise<void> {
    return this.#locked(async () => {
      await disconnectNbd(this.#directory);
      await this.#daemon.kill();
    });
  }

  async #start(): Promise<void> {
    // Release 0.5.0 leaves the directory of a disconnector, with its file `once`.
    await this.#daemon.stop();
    const args = ['-c', SCRIPT, 'sh', this.#directory];
    await this.#daemon.ensure({ program: 'sh', package: 'dash', args });
  }

  async #locked(work: () => Promise<void>): Promise<void> {
    const end = await this.#mutex.take('');
    await work().finally(end);
  }
}
