/** One run of the gate or of `scripts/test`: its parts with their headings, and its closing lines. */

import { messageOf } from '../../../src/lib/errors.ts';
import { hideProxies } from '../download-proxies.ts';
import { linkBasePrograms, withoutCapabilities } from './base-system.ts';
import { type FileResult, runTests, type TestRunOptions, type TestTally } from './run-tests.ts';
import { withScratch } from './scratch.ts';
import { runsAlone, TIERS, tierOf } from './tiers.ts';

export type TestRunHooks = {
  /** Returns an earlier result to use instead of running the file. Default: none. */
  readonly earlier?: (file: string) => FileResult | undefined;
  /**
   * Returns the file's last result with the current sources. If there is no time to run the file,
   * an earlier failure still counts. Default: none.
   */
  readonly last?: (file: string) => FileResult | undefined;
  readonly onResult?: (file: string, result: FileResult) => void;
  /** Further environment variables of a file's process. Default: none. */
  readonly envOf?: (file: string) => NodeJS.ProcessEnv;
  /** Default: to standard output. */
  readonly print?: (line: string) => void;
};

export class TestRun {
  readonly #root: string;
  readonly #hooks: TestRunHooks;
  readonly #print: (line: string) => void;
  readonly #tallies = new Map<string, TestTally>();

  constructor(root: string, hooks: TestRunHooks = {}) {
    this.#root = root;
    this.#hooks = hooks;
    this.#print = hooks.print ?? console.log;
  }

  /** True if the file has a result in this run. */
  has(file: string): boolean {
    return this.#tallies.has(file);
  }

  /** Runs a check of the whole repository, which counts as one test. False if it fails or rejects. */
  check(name: string, work: (root: string) => Promise<boolean>): Promise<boolean> {
    return this.#part(name, async () => {
      const ok = await work(this.#root).catch((error) => {
        this.#print(`  ${messageOf(error)}`);
        return false;
      });
      this.#tallies.set(name, { passed: Number(ok), failed: Number(!ok), skipped: 0 });
      return ok;
    });
  }

  /** Runs `files` in the given order, each with the settings of its tier. */
  async files(
    name: string,
    files: readonly string[],
    options: Pick<TestRunOptions, 'jobs' | 'mayStart'>,
  ): Promise<void> {
    const { earlier, last, onResult } = this.#hooks;
    for (const file of files) {
      const result = earlier?.(file);
      if (result !== undefined) this.#tallies.set(file, result);
    }
    const waiting = files.filter((file) => !this.has(file));
    if (waiting.length < files.length) {
      this.#print(`== ${name}: ${files.length - waiting.length} files keep their earlier results`);
    }
    if (waiting.length === 0) return;
    await this.#part(name, async () => {
      await withScratch((scratch) =>
        runTests(waiting, {
          ...options,
          root: this.#root,
          print: this.#print,
          isAlone: runsAlone,
          modeOf: this.#prepareModes(scratch),
          onResult: (file, result) => {
            this.#tallies.set(file, result);
            onResult?.(file, result);
          },
        }),
      );
      for (const file of waiting.filter((file) => !this.has(file))) {
        const result = last?.(file);
        if (result === undefined || result.failed === 0) continue;
        this.#tallies.set(file, result);
        this.#print(`  FAIL ${file} (in an earlier run; there is no time to run it again)`);
      }
      return waiting.every((file) => !this.#tallies.get(file)?.failed);
    });
  }

  /** Prints what has failed and the line `N passed, N failed`. Returns the exit code. */
  close(): number {
    const sum = (count: keyof TestTally): number =>
      this.#tallies.values().reduce((total, tally) => total + tally[count], 0);
    this.#print(`== all: ${process.uptime().toFixed(1)} s`);
    for (const [name, { failed }] of this.#tallies) if (failed > 0) this.#print(`FAILED ${name}`);
    const skipped = sum('skipped') > 0 ? `, ${sum('skipped')} skipped` : '';
    this.#print(`${sum('passed')} passed, ${sum('failed')} failed${skipped}`);
    return sum('failed') === 0 && sum('passed') > 0 ? 0 : 1;
  }

  /** Fills the directory `scratch`, and returns a function that says how a file's process starts. */
  #prepareModes(scratch: string): TestRunOptions['modeOf'] {
    const PATH = `${scratch}/bin`;
    linkBasePrograms(PATH);
    const wrapper = withoutCapabilities();
    return (file) => {
      const tier = tierOf(file);
      // A lab that fails saves its logs in TMPDIR, where they must outlast the run.
      const isLab = tier === 'e2e' || tier === 'machine';
      const env = {
        ...hideProxies(process.env),
        KUBECACHEDIR: `${scratch}/kubectl`,
        ...(!isLab && { TMPDIR: scratch }),
        ...this.#hooks.envOf?.(file),
      };
      if (tier !== 'unit') return { ...TIERS[tier], env };
      // With SUDO_UID set, commands would chown their files to that user, which needs a capability
      // that unit tests do not have.
      return { ...TIERS.unit, wrapper, env: { ...env, PATH, SUDO_UID: undefined } };
    };
  }

  async #part(name: string, work: () => Promise<boolean>): Promise<boolean> {
    const started = performance.now();
    this.#print(`== ${name}`);
    const ok = await work();
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    this.#print(`== ${name}: ${ok ? 'ok' : 'FAILED'} (${seconds} s)`);
    return ok;
  }
}
