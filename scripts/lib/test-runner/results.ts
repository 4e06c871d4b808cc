/**
 * Stores the last result of each test file in this checkout. `--resume`, `--save-times` and the
 * order of files under `--minutes` use these results.
 */

import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import type { FileResult } from './run-tests.ts';

export type KeptResult = FileResult & {
  /** The digest of the sources that were tested. */
  readonly sources: string;
  readonly endedAtMs: number;
};

const RESULTS_FILE = 'node_modules/.cache/test-results.json';
/** The paths of .gitignore, and git's own. */
const NOT_A_SOURCE = /(^|\/)(\.git|\.tap|node_modules)$|\.log$|^(dist|packages|tmp|[^/]*\.tgz)$/;

/**
 * Returns a digest that changes when any source file below `root` changes. It does not use git, so
 * it also works in an unpacked archive.
 */
export function digestOfSources(root: string): string {
  const hash = createHash('sha256');
  const addFolder = (folder: string): void => {
    for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
      const path = join(folder, entry.name);
      if (NOT_A_SOURCE.test(path)) continue;
      if (entry.isDirectory()) addFolder(path);
      else if (entry.isFile()) hash.update(`\0${path}\0`).update(readFileSync(join(root, path)));
    }
  };
  addFolder('.');
  return hash.digest('hex');
}

export class Results {
  readonly #path: string;
  #kept: Map<string, KeptResult>;

  /** Reads the stored results of the repository at `root`. A new checkout has none. */
  constructor(root: string) {
    this.#path = join(root, RESULTS_FILE);
    this.#kept = this.#read();
  }

  get all(): ReadonlyMap<string, KeptResult> {
    return this.#kept;
  }

  /** Writes at once, since a run may be interrupted at any time. */
  keep(file: string, result: KeptResult): void {
    // Another run in this checkout may have written since.
    this.#kept = this.#read().set(file, result);
    const temporary = `${this.#path}.${process.pid}`;
    mkdirSync(dirname(this.#path), { recursive: true });
    writeFileSync(temporary, JSON.stringify([...this.#kept]), { flush: true });
    renameSync(temporary, this.#path);
  }

  #read(): Map<string, KeptResult> {
    return new Map(existsSync(this.#path) ? JSON.parse(readFileSync(this.#path, 'utf8')) : []);
  }
}
