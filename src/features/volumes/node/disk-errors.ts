/**
 * Collects QEMU's disk errors through a second QMP monitor that writes its events to a file. So no
 * error is missed while the Skein process is down.
 */

import { closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { chown, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../../../lib/linux/command.ts';
import { shareFile, USER } from './run-files.ts';
import type { DaemonOptions } from './storage-daemon.ts';

/**
 * What has failed: the disk behind the link with this number, this node's disk (`own`), or the
 * mounted file system, which reads only from this node's disk.
 */
export type FailedDisk = number | 'own' | 'file-system';

const READ_BYTES = 1024 * 1024;

export class DiskErrors {
  readonly #path: string;
  #offset = 0;
  #first: FailedDisk | undefined;

  /** @param directory the session's run directory. */
  constructor(directory: string) {
    this.#path = join(directory, 'events');
  }

  /** Makes the files, and resolves with the daemon's options. */
  async prepare(): Promise<DaemonOptions> {
    await runCommand('mkfifo', ['-m', '600', `${this.#path}.in`]);
    await chown(`${this.#path}.in`, USER, USER);
    await shareFile(`${this.#path}.out`, '');
    return [
      ['chardev', 'pipe,id=events,path=/run/events'],
      ['monitor', 'chardev=events'],
    ];
  }

  /** Call this once the daemon runs. A QMP monitor sends events only after `qmp_capabilities`. */
  enable(): Promise<void> {
    const flag = constants.O_WRONLY | constants.O_NONBLOCK;
    return writeFile(`${this.#path}.in`, '{"execute":"qmp_capabilities"}\n', { flag });
  }

  /** The first disk that has returned an error. */
  first(): FailedDisk | undefined {
    const path = `${this.#path}.out`;
    const unread = (statSync(path, { throwIfNoEntry: false })?.size ?? 0) - this.#offset;
    if (this.#first !== undefined || unread <= 0) return this.#first;
    const [file, bytes] = [openSync(path, 'r'), Buffer.alloc(Math.min(unread, READ_BYTES))];
    readSync(file, bytes, { position: this.#offset });
    closeSync(file);
    const lines = bytes.subarray(0, bytes.lastIndexOf('\n') + 1);
    this.#offset += lines.length;
    for (const line of lines.toString().split('\n')) this.#first ??= failedDiskOf(line);
    return this.#first;
  }
}

function failedDiskOf(line: string): FailedDisk | undefined {
  if (!line.includes('"QUORUM_REPORT_BAD"')) return undefined;
  const { data } = JSON.parse(line);
  const child = String(data['node-name']).split('-')[1];
  if (child === 'own') return child;
  // Reads from other copies always fail by design: see `writeOnly` in block-graph.ts.
  return data.type === 'read' ? undefined : Number(child);
}
