/**
 * Measures the disk usage of directories on demand, with du(1) at the lowest priority, for all
 * directories at once. The longer it takes, the less often it runs.
 */

import type { FilesDetails } from '../../../../src/contracts/node-details.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';

/** Counts below each directory: allocated bytes and files. A directory that is not there is left out. */
export type CountFiles = (
  directories: readonly string[],
) => Promise<ReadonlyMap<string, FilesDetails>>;

/** How long a result is cached. */
const FRESH_MS = 60_000;
/** Counting takes at most this share of the time. */
const BUSY_SHARE = 0.05;
/** Callers wait this long for a new result, then get the cached one. */
const WAIT_MS = 1_500;
const COUNT_DEADLINE_MS = 60_000;

export class DiskUsage {
  readonly #clock: Clock;
  readonly #count: CountFiles;
  #known: ReadonlyMap<string, FilesDetails> = new Map();
  #asked: ReadonlySet<string> = new Set();
  #dueMs = 0;
  #round: Promise<void> | undefined;

  constructor(clock: Clock, count: CountFiles = countFiles) {
    this.#clock = clock;
    this.#count = count;
  }

  /** The latest results; directories not measured yet are omitted. Never rejects. */
  async of(directories: readonly string[]): Promise<ReadonlyMap<string, FilesDetails>> {
    const now = this.#clock.monotonicMs();
    const unknown = directories.some((directory) => !this.#asked.has(directory));
    if (this.#round === undefined && (now >= this.#dueMs || unknown)) {
      this.#round = this.#measure(directories).finally(() => {
        this.#round = undefined;
      });
    }
    if (this.#round === undefined) return this.#known;
    const { promise: late, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.after(WAIT_MS, resolve);
    await Promise.race([this.#round, late]);
    timer.cancel();
    return this.#known;
  }

  async #measure(directories: readonly string[]): Promise<void> {
    const started = this.#clock.monotonicMs();
    this.#asked = new Set(directories);
    const known = await this.#count(directories).catch(() => undefined);
    if (known !== undefined) this.#known = known;
    const now = this.#clock.monotonicMs();
    this.#dueMs = now + Math.max(FRESH_MS, (now - started) / BUSY_SHARE);
  }
}

/** Counts with du(1), which stays on the file system where it begins. */
async function countFiles(
  directories: readonly string[],
): Promise<ReadonlyMap<string, FilesDetails>> {
  if (directories.length === 0) return new Map();
  const bytes = await du(['--block-size=1'], directories);
  const files = await du(['--inodes'], directories);
  return new Map(
    [...bytes].map(([path, size]) => [path, { bytes: size, files: files.get(path) ?? 0 }]),
  );
}

async function du(
  flags: readonly string[],
  directories: readonly string[],
): Promise<Map<string, number>> {
  const args = ['-s', '-x', '--null', ...flags, '--', ...directories];
  // du fails if files vanish meanwhile; its output is still valid.
  const script = ['-c', 'nice -n 19 du "$@" 2>/dev/null || true', 'du', ...args];
  const limits = { deadlineMs: COUNT_DEADLINE_MS, ownGroup: true };
  const output = await runCommand('sh', script, limits);
  const lines = output.split('\0').map((line) => line.split('\t'));
  return new Map(lines.flatMap(([size, path]) => (path ? [[path, Number(size)]] : [])));
}
