/**
 * HAProxy's files. At every moment of a change they are a state that HAProxy can start from. They
 * are on a tmpfs, where a synchronous call takes less time than a trip through the thread pool.
 */

import * as fs from 'node:fs';
import { join } from 'node:path';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import {
  AUTHORITIES,
  CERTIFICATES,
  CONFIG_FILE,
  CRT_LISTS,
  FALLBACK_CERTIFICATE,
  type Files,
  JAIL,
  LAYOUT_FILE,
  NAMES_MAP,
  REVOCATIONS,
  ROUTES_MAP,
  RULES,
  SCRIPTS,
  SUFFIXES_MAP,
  TRIAL_LIST,
} from './names.ts';

/** Folders and files in the order of writing: each comes after everything that it refers to. */
const PARTS = [
  SCRIPTS,
  RULES,
  AUTHORITIES,
  REVOCATIONS,
  CERTIFICATES,
  FALLBACK_CERTIFICATE,
  TRIAL_LIST,
  CRT_LISTS,
];
const CONFIGURATION = [LAYOUT_FILE, CONFIG_FILE, ROUTES_MAP, SUFFIXES_MAP, NAMES_MAP];
/** Holds the process id of a worker whose state equals the files. */
const IN_SYNC_FILE = 'in-sync';

export class FileStore {
  readonly #directory: string;

  /** Only root may enter `directory`. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Creates the folders that are missing, and returns the files. */
  *open(): Steps<Files> {
    const files = new Map<string, string | Uint8Array>();
    for (const place of [...PARTS, ...CONFIGURATION]) {
      const isFolder = place.endsWith('/');
      if (isFolder) fs.mkdirSync(this.#path(place), { recursive: true, mode: 0o700 });
      else if (!fs.existsSync(this.#path(place))) continue;
      for (const name of isFolder ? fs.readdirSync(this.#path(place)) : ['']) {
        const content = fs.readFileSync(this.#path(place + name));
        files.set(place + name, place === RULES ? content : content.toString());
        yield;
      }
    }
    for (const folder of [JAIL, RULES]) fs.chmodSync(this.#path(folder), 0o755);
    return files;
  }

  /** True if the last change was completed, and by this worker. */
  isInSync(workerPid: number): boolean {
    const path = this.#path(IN_SYNC_FILE);
    return fs.existsSync(path) && fs.readFileSync(path, 'utf8') === `${workerPid}`;
  }

  /** Completes a change. */
  markInSync(workerPid: number): void {
    this.write(IN_SYNC_FILE, `${workerPid}`);
  }

  /** Begins a change, with the files that a configuration refers to. */
  *saveParts(before: Files, after: Files): Steps<void> {
    fs.rmSync(this.#path(IN_SYNC_FILE), { force: true });
    yield* this.#writeChanged(PARTS, before, after);
  }

  /** After `saveParts`: writes the rest, and removes the files that only `before` has. */
  *saveConfiguration(before: Files, after: Files): Steps<void> {
    yield* this.#writeChanged(CONFIGURATION, before, after);
    for (const name of before.keys()) {
      if (after.has(name)) continue;
      fs.rmSync(this.#path(name), { force: true });
      yield;
    }
  }

  /** Both halves of a change. */
  *save(before: Files, after: Files): Steps<void> {
    yield* this.saveParts(before, after);
    yield* this.saveConfiguration(before, after);
  }

  /** Replaces one file atomically. */
  write(name: string, content: string | Uint8Array): void {
    const temporary = this.#path('new');
    fs.writeFileSync(temporary, '');
    fs.chmodSync(temporary, name.startsWith(RULES) ? 0o644 : 0o600);
    fs.writeFileSync(temporary, content);
    fs.renameSync(temporary, this.#path(name));
  }

  *#writeChanged(places: readonly string[], before: Files, after: Files): Steps<void> {
    // Rules files are named by their content.
    const changed = [...after].filter(([name, content]) =>
      name.startsWith(RULES) ? !before.has(name) : content !== before.get(name),
    );
    for (const place of places) {
      for (const [name, content] of changed) {
        const isDue = name.startsWith(place);
        if (isDue) this.write(name, content);
        if (isDue || endsStep()) yield;
      }
    }
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}
