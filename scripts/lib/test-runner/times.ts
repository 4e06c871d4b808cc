/** The seconds that test files take on two cores, kept in `test/times.tsv`. */

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { TIERS, tierOf } from './tiers.ts';

export const TIMES_FILE = 'test/times.tsv';

/** Unit test files that take fewer seconds than this are not recorded. */
const UNIT_SECONDS_MIN = 3;

export class Times {
  readonly recorded: ReadonlyMap<string, number>;

  constructor(recorded: ReadonlyMap<string, number>) {
    this.recorded = recorded;
  }

  /**
   * Reads TIMES_FILE of the repository at `root`. Throws, naming the line, if the file is damaged.
   */
  static async read(root: string): Promise<Times> {
    const lines = (await readFile(join(root, TIMES_FILE), 'utf8')).split('\n');
    const recorded = new Map<string, number>();
    for (const [index, line] of lines.entries()) {
      if (line === '') continue;
      const [, file, seconds] = /^(\S+)\t(\d+)$/.exec(line) ?? [];
      if (file === undefined) {
        throw new Error(`${TIMES_FILE}:${index + 1}: expected a path, a tab and whole seconds`);
      }
      recorded.set(file, Number(seconds));
    }
    return new Times(recorded);
  }

  /** The recorded seconds of `file`, or else those that are usual in its tier. */
  of(file: string): number {
    return this.recorded.get(file) ?? TIERS[tierOf(file)].usualSeconds;
  }

  /** Sorts the longest files first, so that no long file is left running alone at the end. */
  longestFirst(files: readonly string[]): string[] {
    return files.toSorted((a, b) => this.of(b) - this.of(a));
  }

  /** Writes the times of `files`. A file that is not in `measured` keeps its recorded time. */
  async save(
    root: string,
    files: readonly string[],
    measured: ReadonlyMap<string, number>,
  ): Promise<void> {
    const lines = files.flatMap((file) => {
      const seconds = measured.get(file) ?? this.recorded.get(file);
      if (seconds === undefined) return [];
      if (tierOf(file) === 'unit' && seconds < UNIT_SECONDS_MIN) return [];
      return [`${file}\t${Math.ceil(seconds)}\n`];
    });
    await writeFile(join(root, TIMES_FILE), lines.join(''));
  }
}
