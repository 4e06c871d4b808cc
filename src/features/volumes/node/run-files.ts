/**
 * The runtime files of a session or receiver. They are on a tmpfs, so like the daemons they survive
 * a restart of Skein but not a reboot.
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { chmod, chown, mkdir, writeFile } from 'node:fs/promises';
import { ifMissing } from '../../../lib/missing-files.ts';

/** Where the files of one volume are. */
export type VolumePaths = {
  readonly name: string;
  /** The directory of its copy, on the disk. */
  readonly copy: string;
  /** Its directory on the tmpfs. */
  readonly run: string;
  /** The parent of its daemons' state directories. Default: the directory that all daemons use. */
  readonly daemons?: string | undefined;
};

/** Only volumes with such a name get files on a node. */
export const VOLUME_NAME = /^(pvc|snapshot)-[0-9a-f-]{1,40}$/;

/** The user and group of the programs that carry the data. No account has this id. */
export const USER = 2_147_480_001;

/** The arguments of setpriv(1) that run a program as USER. */
export const AS_USER: readonly string[] = [
  `--reuid=${USER}`,
  `--regid=${USER}`,
  '--clear-groups',
  '--no-new-privs',
  '--bounding-set=-all',
];

/** Makes a directory that USER may enter, or with `isWritable` also change. */
export async function shareDirectory(path: string, isWritable = false): Promise<void> {
  await mkdir(path, { recursive: true, mode: 0o700 });
  await chown(path, 0, USER);
  await chmod(path, isWritable ? 0o770 : 0o710);
}

/** Writes a file that belongs to USER. */
export async function shareFile(path: string, content: string): Promise<void> {
  await writeFile(path, content, { mode: 0o600 });
  await chown(path, USER, USER);
}

/**
 * A value in a JSON file, which survives a restart of the Skein process. All I/O is synchronous, so
 * that updates never interleave.
 */
export class Saved<T> {
  readonly #path: string;
  #value: T;

  /** The value at `path`; `initial` if none was saved. */
  constructor(path: string, initial: T) {
    this.#path = path;
    try {
      this.#value = JSON.parse(readFileSync(path, 'utf8'));
    } catch (error) {
      this.#value = ifMissing(initial)(error as NodeJS.ErrnoException);
    }
  }

  get value(): T {
    return this.#value;
  }

  update(fields: Partial<T>): void {
    const next = { ...this.#value, ...fields };
    writeFileSync(`${this.#path}.new`, JSON.stringify(next), { mode: 0o600 });
    renameSync(`${this.#path}.new`, this.#path);
    this.#value = next;
  }
}
