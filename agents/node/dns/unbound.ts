/** Runs Unbound as a daemon, and keeps its files and its memory equal to the desired files. */

import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { runYielding } from '../../../src/lib/event-loop/time-budget.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { removeTree } from '../../../src/lib/linux/remove-tree.ts';
import { TokenBucket } from '../../../src/lib/token-bucket.ts';
import { Daemon } from '../common/daemon.ts';
import { ALIAS_FILE, CONFIG_FILE, controlConfig } from './unbound-config.ts';
import { type ControlStep, changedFiles, type Files, planUpdate } from './update-plan.ts';

export type UnboundPaths = {
  /** Unbound's chroot. Default /var/lib/unbound/skein, which Debian's AppArmor profile allows. */
  readonly directory?: string;
  /** See `Daemon`. */
  readonly runDirectory?: string;
};

export const UNBOUND = { program: 'unbound', package: 'unbound' };
const CONTROL = { program: 'unbound-control', package: 'unbound' };

/**
 * An update with more lines of input than this is done by a reload, which then interrupts the
 * resolver no longer than the commands would.
 */
const UPDATE_LINES_MAX = 10_000;
/**
 * Unbound frees removed records only at a reload. It is reloaded when they take more memory than
 * this.
 */
const GARBAGE_BYTES_MAX = 16 * 2 ** 20;
/**
 * Limits the rate of reloads for changed aliases. Any tenant can change an ExternalName, and each
 * reload drops everybody's forwarded queries.
 */
const ALIAS_RELOADS = { burst: 20, everyMs: 10_000 };
const START = { attempts: 50, pauseMs: 100 };
/**
 * A marker file that exists in the daemon's directory while Unbound's memory is known to match its
 * files.
 */
const IN_SYNC_FILE = 'in-sync';
/**
 * A shell command that keeps our SELinux domain across exec. Debian's SELinux policy would
 * otherwise run unbound-control as ndc_t, which cannot read the node's files.
 */
const KEEP_DOMAIN =
  '[ ! -e /sys/fs/selinux/enforce ] || { read -r own </proc/self/attr/current; printf %s "$own" >/proc/self/attr/exec; }';

/** Calls must not overlap. */
export class Unbound {
  readonly directory: string;
  readonly #daemon: Daemon;
  readonly #clock: Clock;
  /** The files on disk; undefined until they have been read. */
  #saved: Map<string, string> | undefined;
  /** The files that Unbound's memory equals; undefined if unknown. */
  #loaded: Files | undefined;
  /**
   * True after writing the files has failed. Unbound may since have restarted from outdated files.
   */
  #saveFailed = false;
  #garbageBytes = 0;
  readonly #aliasReloads = new TokenBucket(ALIAS_RELOADS);

  constructor(clock: Clock, paths: UnboundPaths = {}) {
    this.directory = paths.directory ?? '/var/lib/unbound/skein';
    this.#daemon = new Daemon('dns', paths.runDirectory);
    this.#clock = clock;
  }

  get isRunning(): boolean {
    return this.#daemon.pid() !== undefined;
  }

  /**
   * Starts or adopts Unbound and makes it answer from `files`. A change of `addresses` restarts
   * Unbound, since a reload opens no sockets. After a rejection the next call repairs any state.
   */
  async sync(files: Files, addresses: readonly string[]): Promise<void> {
    findProgram(UNBOUND);
    if (this.#saved === undefined || !this.isRunning) this.#saved = await this.#readFiles();
    try {
      await this.#save(this.#saved, files);
    } catch (error) {
      this.#saveFailed = true;
      await this.#updateUnsaved(files);
      throw error;
    }
    const loaded = this.#saveFailed ? undefined : this.#loaded;
    this.#loaded = undefined;
    this.#saveFailed = false;
    const args = ['-d', '-c', join(this.directory, CONFIG_FILE)];
    const env = { ADDRESSES: addresses.join(',') };
    const due = loaded === undefined ? files : this.#throttleAliases(loaded, files);
    if ((await this.#daemon.ensure({ ...UNBOUND, args, env })) === 'started') {
      await this.#waitUntilReady();
    } else if (loaded !== undefined && (await this.#maybeUpdate(loaded, due))) {
      this.#loaded = due;
      if (due !== files) return;
      // Most syncs change nothing, and find the file that the last one wrote.
      if (existsSync(this.#inSyncPath)) return;
    } else {
      await this.#reload(loaded?.get(CONFIG_FILE) === files.get(CONFIG_FILE));
    }
    this.#loaded = files;
    await writeFile(this.#inSyncPath, '');
  }

  /** Makes the next `sync` reload Unbound without its cache. */
  dropCache(): void {
    this.#loaded = undefined;
  }

  /** Stops Unbound and removes its files. */
  async remove(): Promise<void> {
    await this.#daemon.stop();
    await removeTree(this.directory);
  }

  get #inSyncPath(): string {
    return join(this.#daemon.directory, IN_SYNC_FILE);
  }

  /**
   * Reads the files on disk. A file that a power cut has damaged differs from the desired one, and
   * is replaced like any other outdated file.
   */
  async #readFiles(): Promise<Map<string, string>> {
    await mkdir(this.directory, { recursive: true });
    await chmod(this.directory, 0o755);
    const files = new Map<string, string>();
    for (const entry of await readdir(this.directory, { withFileTypes: true })) {
      if (!entry.isFile()) continue;
      files.set(entry.name, await readFile(join(this.directory, entry.name), 'utf8'));
    }
    this.#loaded = this.isRunning && existsSync(this.#inSyncPath) ? new Map(files) : undefined;
    return files;
  }

  /**
   * Writes the changed files. This happens before any control command, so that Unbound misses no
   * change if it restarts at any moment.
   */
  async #save(saved: Map<string, string>, files: Files): Promise<void> {
    const changed = changedFiles(saved, files);
    if (changed.length > 0) await rm(this.#inSyncPath, { force: true });
    const temporary = join(this.directory, 'new');
    for (const name of changed) {
      await writeFile(temporary, files.get(name) ?? '');
      await chmod(temporary, 0o644);
      await rename(temporary, join(this.directory, name));
      saved.set(name, files.get(name) ?? '');
    }
    // Equal texts become the same string, which frees the copy and makes comparisons cheap.
    for (const [name, text] of files) saved.set(name, text);
  }

  /**
   * Updates the records in Unbound's memory when the files cannot be written, as on a full disk.
   * Aliases need a reload from the files, and have to wait.
   */
  async #updateUnsaved(files: Files): Promise<void> {
    const loaded = this.#loaded;
    if (loaded === undefined) return;
    this.#loaded = undefined;
    await this.#control((await runYielding(planUpdate(loaded, files), this.#clock)).steps);
    this.#loaded = files;
  }

  /**
   * Returns `files`. If the aliases have changed and the rate limit ALIAS_RELOADS is exceeded, the
   * result keeps the loaded aliases instead, and a later sync applies the new ones.
   */
  #throttleAliases(loaded: Files, files: Files): Files {
    const aliases = loaded.get(ALIAS_FILE);
    if (aliases === files.get(ALIAS_FILE)) return files;
    if (this.#aliasReloads.maybeTake(this.#clock.monotonicMs())) return files;
    return new Map(files).set(ALIAS_FILE, aliases ?? '');
  }

  /** Returns false, with nothing done, if a reload is needed or cheaper. */
  async #maybeUpdate(loaded: Files, files: Files): Promise<boolean> {
    if (loaded.get(CONFIG_FILE) !== files.get(CONFIG_FILE)) return false;
    // An alias needs a local zone. In Unbound 1.17, adding one by command hides other names.
    if (loaded.get(ALIAS_FILE) !== files.get(ALIAS_FILE)) return false;
    const { steps, garbageBytes } = await runYielding(planUpdate(loaded, files), this.#clock);
    this.#garbageBytes += garbageBytes;
    const lines = steps.reduce((sum, { input = [] }) => sum + input.length, 0);
    if (lines > UPDATE_LINES_MAX || this.#garbageBytes > GARBAGE_BYTES_MAX) return false;
    await this.#control(steps);
    return true;
  }

  /**
   * Reloads Unbound. New queries wait in the sockets meanwhile; queries that wait for an upstream
   * are dropped.
   */
  async #reload(keepCache: boolean): Promise<void> {
    const run = (command: string) => this.#control([{ command }, { command: 'status' }]);
    // Unbound before 1.17.1 cannot keep its cache.
    await (keepCache ? run('reload_keep_cache').catch(() => run('reload')) : run('reload'));
    this.#garbageBytes = 0;
  }

  async #waitUntilReady(): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      await sleep(START.pauseMs, this.#clock);
      try {
        return await this.#control([{ command: 'status' }]);
      } catch (error) {
        if (attempt === START.attempts) throw error;
      }
    }
  }

  /**
   * Unbound answers no query while a control connection is open. So this process, which may be busy
   * or paused, never opens one: a shell runs all steps, with their input in files.
   */
  async #control(steps: readonly ControlStep[]): Promise<void> {
    if (steps.length === 0) return;
    const { directory } = this.#daemon;
    const script = [KEEP_DOMAIN, 'set -e', 'cd "$1"'];
    // unbound-control gets a minimal configuration. With unbound.conf, every command would parse
    // all records.
    await writeFile(join(directory, 'control.conf'), controlConfig(this.directory));
    for (const [index, { command, input }] of steps.entries()) {
      if (input) await writeFile(join(directory, `input-${index}`), `${input.join('\n')}\n`);
      script.push(`"$2" -q -c control.conf ${command} >&2${input ? ` < input-${index}` : ''}`);
    }
    const args = [directory, findProgram(CONTROL)];
    try {
      await runCommand('busybox', ['sh', '-s', ...args], {
        input: `{\n${script.join('\n')}\n}`,
        ownGroup: true,
      });
    } catch (cause) {
      if (this.isRunning) throw cause;
      const output = this.#daemon.lastOutput();
      throw new SkeinError('command-failed', `unbound does not run: ${output}`, { cause });
    }
  }
}
