/**
 * The leases under which faults run. A lease records the inverse (the undo command) of each change,
 * and its watchdog runs the inverses when the lease ends. All state is in files, so that any
 * process on the machine can act on a lease.
 */

import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { KeyedMutex } from '../lib/keyed-mutex.ts';
import { type CommandOptions, runCommand } from '../lib/linux/command.ts';
import { findProgram, searchPath } from '../lib/linux/find-program.ts';
import { removeTree, unmountAndRemoveTree } from '../lib/linux/remove-tree.ts';
import { requireRoom, withRoom } from './companion-limit.ts';
import {
  addStep,
  bootMs,
  entriesOf,
  readSteps,
  readText,
  recordedProcess,
  recordOf,
  replaceText,
  type Step,
  toTicks,
} from './lease-files.ts';
import { ENDED_TEXT, inverseScript, LEASE_SCRIPT } from './lease-script.ts';
import {
  type Change,
  type Command,
  type Companion,
  type CompanionState,
  type FaultLease,
  LEASE_DIRECTORY,
  type LeaseEnd,
} from './types.ts';

export { bootMs };

export type LeaseOptions = {
  /** At most eight lowercase letters and digits. */
  readonly id: string;
  /** Stored as JSON. Tells a process that finds the lease later whose lease it is. */
  readonly note: unknown;
  /** The experiment's namespace. One namespace gets only a share of the node's companion limit. */
  readonly namespace?: string | undefined;
  /** The time to the first deadline. */
  readonly ttlMs: number;
  /** No renewal extends the lease beyond this time from now. Default: no limit. */
  readonly durationMs?: number | undefined;
  /** An inverse that runs longer is killed, and counts as failed. Default 10 s. */
  readonly undoTimeoutMs?: number;
  /** On a tmpfs. Default /run/skein-faults. */
  readonly runDirectory?: string | undefined;
};

export type UndoFailure = { readonly name: string; readonly message: string };

export type LeaseState =
  | { readonly kind: 'active' }
  /**
   * `failures` are the inverses that have failed so far. The watchdog retries them for a minute.
   */
  | { readonly kind: 'ending'; readonly failures: readonly UndoFailure[] }
  /** The watchdog has exited. Everything but `failures` is undone. */
  | {
      readonly kind: 'ended';
      readonly reason: LeaseEnd;
      readonly failures: readonly UndoFailure[];
    };

/**
 * How long a lease is extended after a confirmation that its fault is still wanted. That leaves 5 s
 * to undo the fault within 30 s of the last confirmation.
 */
export const CONFIRMATION_MS = 25_000;

const END_POLL_MS = 10;
const OUTPUT_CHARACTERS_MAX = 1000;
const REASONS: readonly LeaseEnd[] = ['Requested', 'DurationOver', 'LeaseExpired', 'Stopped'];

/** Creates a lease and starts its watchdog. Throws if one with that id exists. */
export async function createLease(options: LeaseOptions): Promise<Lease> {
  const { id, ttlMs, durationMs = Infinity, undoTimeoutMs = 10_000 } = options;
  const runDirectory = options.runDirectory ?? LEASE_DIRECTORY;
  const draft = join(runDirectory, `.${id}`);
  await removeTree(draft);
  for (const part of ['files', 'steps']) {
    mkdirSync(join(draft, part), { recursive: true, mode: 0o700 });
  }
  const nowMs = bootMs();
  const files = {
    script: LEASE_SCRIPT,
    note: JSON.stringify(options.note),
    namespace: options.namespace ?? '',
    deadline: toTicks(nowMs + ttlMs),
    limit: toTicks(nowMs + durationMs),
    timeout: toTicks(undoTimeoutMs),
  };
  for (const [file, text] of Object.entries(files)) writeFileSync(join(draft, file), text);
  renameSync(draft, join(runDirectory, id));
  const lease = new Lease(join(runDirectory, id));
  await lease.guard();
  return lease;
}

/** The leases of this machine, also those that have ended and are not yet removed. */
export function openLeases(runDirectory: string = LEASE_DIRECTORY): Lease[] {
  const ids = entriesOf(runDirectory).filter((entry) => !entry.startsWith('.'));
  return ids.map((id) => new Lease(join(runDirectory, id)));
}

/** Opens the lease whose `directory` property is given, for a companion that renews or ends it. */
export const leaseOf = (directory: string): Lease => new Lease(dirname(directory));

/**
 * A handle on a lease. Only one process at a time makes changes; any process may renew or end it.
 */
export class Lease implements FaultLease {
  readonly id: string;
  readonly directory: string;
  readonly #root: string;
  readonly #names = new KeyedMutex();
  readonly #companions = new Map<string, Step>();
  #starting: Promise<unknown> | undefined;

  constructor(root: string) {
    this.#root = root;
    this.id = basename(root);
    this.directory = join(root, 'files');
  }

  /** Returns the `note` of LeaseOptions, or undefined once the lease is removed. */
  note(): unknown {
    const text = readText(this.#path('note'));
    return text === '' ? undefined : JSON.parse(text);
  }

  /** The end of the fault's duration, beyond which no renewal reaches, on the clock of `bootMs`. */
  limitMs(): number {
    return this.#time('limit');
  }

  remainingMs(): number {
    if (this.#has('ended')) return 0;
    return Math.max(0, Math.min(this.#time('deadline'), this.limitMs()) - bootMs());
  }

  /** Extends the deadline to `untilMs`, on the clock of `bootMs`. False if the lease has ended. */
  renew(untilMs: number): boolean {
    if (this.remainingMs() === 0) return false;
    if (untilMs > this.#time('deadline')) replaceText(this.#path('deadline'), toTicks(untilMs));
    return true;
  }

  async change({ name, apply, input, undo, process: pid }: Change): Promise<void> {
    const owner = ownerOf(name, pid);
    const wanted = { name, undo: inverseScript(resolved(undo)), owner };
    await this.#exclusively(name, async () => {
      const known = this.#stepsOf(name).find(
        (one) => one.undo === wanted.undo && one.owner === owner,
      );
      await this.#begin('apply', known ?? wanted, apply, input === undefined ? {} : { input });
    });
  }

  async start({ name, command, env, process: pid, isCounted }: Companion): Promise<void> {
    await this.#exclusively(name, async () => {
      if (this.remainingMs() > 0 && this.companion(name).isRunning) return;
      const owner = ownerOf(name, pid);
      const known = this.#stepsOf(name)[0];
      const wanted = { name, undo: '', owner, ...(isCounted && { counted: 'yes' as const }) };
      const step = known?.owner === owner ? known : wanted;
      const begin = () =>
        this.#begin('start', step, command, { env: { PATH: searchPath(), ...env } });
      await (isCounted ? withRoom(this.#root, begin) : begin());
    });
  }

  requireRoom(): void {
    requireRoom(this.#root);
  }

  companion(name: string): CompanionState {
    const step = this.#companionStep(name);
    if (step === undefined) return { isRunning: false, output: '' };
    const running = recordedProcess(this.#path(step.path, 'process'));
    const output = this.#outputOf(step);
    return running
      ? { isRunning: true, group: running.group, output }
      : { isRunning: false, output };
  }

  async revert(name: string): Promise<void> {
    await this.#exclusively(name, async () => {
      this.#refuseIfEnded();
      this.#companions.delete(name);
      for (const step of this.#stepsOf(name)) await this.#run('revert', [step.path], { name });
    });
  }

  async names(): Promise<readonly string[]> {
    return [...new Set(readSteps(this.#root).map((step) => step.name))].reverse();
  }

  state(): LeaseState {
    if (this.remainingMs() > 0) return { kind: 'active' };
    const isSettled = this.#has('settled') || !existsSync(this.#root);
    // The watchdog deletes each step that it has undone, so the steps left after a pass have
    // failed.
    const left = isSettled || this.#has('swept') ? readSteps(this.#root) : [];
    const failures = left.map((step) => ({ name: step.name, message: this.#outputOf(step) }));
    if (!isSettled) return { kind: 'ending', failures };
    const written = readText(this.#path('ended')).trim();
    const reason = REASONS.find((one) => one === written) ?? 'LeaseExpired';
    return { kind: 'ended', reason, failures };
  }

  /** Starts a new watchdog if the last one was killed. */
  async guard(): Promise<void> {
    const isNeeded = () =>
      !['watchdog', 'guard'].some((file) => recordedProcess(this.#path(file))) &&
      !this.#has('settled') &&
      existsSync(this.#root);
    if (this.#starting === undefined && isNeeded()) {
      this.#starting = this.#run('watch', ['-'], { name: 'the watchdog' }).finally(() => {
        this.#starting = undefined;
      });
    }
    await this.#starting?.catch((error: unknown) => {
      // Another process may have removed the lease meanwhile.
      if (existsSync(this.#root)) throw error;
    });
  }

  /**
   * Marks the lease as ended, and leaves the undoing to its watchdog. The first recorded reason is
   * kept, with one exception: `Stopped` replaces `LeaseExpired`, because an expired fault would be
   * injected again.
   */
  requestEnd(reason: LeaseEnd): void {
    const path = this.#path('ended');
    const expiry = bootMs() < this.limitMs() ? 'LeaseExpired' : 'DurationOver';
    try {
      writeFileSync(path, `${this.remainingMs() > 0 ? reason : expiry}\n`, { flag: 'wx' });
    } catch (error) {
      // The write fails if another process has ended the lease first, which is not an error.
      if (this.remainingMs() > 0) throw error;
      if (reason !== 'Stopped') return;
    }
    if (reason === 'Stopped' && readText(path) === 'LeaseExpired\n') replaceText(path, 'Stopped\n');
    this.#wakeWatchdog();
  }

  /**
   * Ends the lease. Resolves with the failed inverses once every inverse has run. Inverses that had
   * already failed before this call are run again.
   */
  async end(reason: LeaseEnd): Promise<readonly UndoFailure[]> {
    this.requestEnd(reason);
    if ((this.#has('swept') || this.#has('settled')) && readSteps(this.#root).length > 0) {
      const hasGivenUp = this.#has('settled');
      for (const file of ['swept', ...(hasGivenUp ? ['watchdog', 'guard', 'settled'] : [])]) {
        rmSync(this.#path(file), { force: true });
      }
      this.#wakeWatchdog();
    }
    for (;;) {
      const state = this.state();
      if (state.kind === 'ended') return state.failures;
      if (state.kind === 'ending' && state.failures.length > 0) return state.failures;
      await this.guard();
      await delay(END_POLL_MS);
    }
  }

  /** Deletes the records, so that nothing more is undone. For a lease that has ended. */
  async remove(): Promise<void> {
    // A watchdog that is still retrying inverses exits when its FIFO is gone.
    rmSync(this.#path('timer'), { force: true });
    // Rename to a hidden name before deleting. A partly deleted lease would look as if it were
    // still ending.
    const removed = join(dirname(this.#root), `.${this.id}.removed`);
    if (existsSync(this.#root)) renameSync(this.#root, removed);
    await unmountAndRemoveTree(removed);
  }

  async #begin(
    verb: 'apply' | 'start',
    wanted: Step | Omit<Step, 'path'>,
    command: Command,
    options: CommandOptions,
  ): Promise<void> {
    const words = resolved(command);
    this.#refuseIfEnded();
    await this.guard();
    this.#refuseIfEnded();
    const { name, path } = 'path' in wanted ? wanted : addStep(this.#root, wanted);
    try {
      await this.#run(verb, [path, ...words], { ...options, name });
    } catch (error) {
      this.#refuseIfEnded();
      if (!('path' in wanted)) await this.#run('abandon', [path], { name });
      throw error;
    }
  }

  async #run(
    verb: string,
    words: readonly string[],
    { name, ...options }: CommandOptions & { readonly name: string },
  ): Promise<void> {
    const args = ['setsid', 'busybox', 'sh', this.#path('script'), this.#root, verb, ...words];
    try {
      await runCommand('busybox', args, { env: { PATH: searchPath() }, ...options });
    } catch (cause) {
      const message = messageOf(cause).replace(`busybox ${args.join(' ')}: `, '');
      throw new SkeinError('command-failed', `${name}: ${message}`, { cause });
    }
  }

  async #exclusively(name: string, work: () => Promise<void>): Promise<void> {
    const release = await this.#names.take(name);
    await work().finally(release);
  }

  #wakeWatchdog(): void {
    try {
      const timer = openSync(this.#path('timer'), constants.O_WRONLY | constants.O_NONBLOCK);
      writeSync(timer, '\n');
      closeSync(timer);
    } catch {
      // No watchdog is reading the FIFO. The next watchdog finds the state in the files.
    }
  }

  #refuseIfEnded(): void {
    if (this.remainingMs() === 0) throw new SkeinError('lease-ended', ENDED_TEXT);
  }

  /**
   * Finds a companion's step. Injectors ask about each companion every second, so the step of a
   * running companion is cached.
   */
  #companionStep(name: string): Step | undefined {
    const last = this.#companions.get(name);
    const isSame = last && readText(this.#path(last.path, 'name')) === name;
    if (isSame && recordedProcess(this.#path(last.path, 'process'))) return last;
    const step = this.#stepsOf(name)[0];
    if (step === undefined) this.#companions.delete(name);
    else this.#companions.set(name, step);
    return step;
  }

  #stepsOf(name: string): Step[] {
    return readSteps(this.#root).filter((step) => step.name === name);
  }

  #outputOf(step: Step): string {
    return readText(this.#path(step.path, 'output')).slice(-OUTPUT_CHARACTERS_MAX).trim();
  }

  #time(file: 'deadline' | 'limit'): number {
    return Number(readText(this.#path(file))) * 10;
  }

  #has(file: string): boolean {
    return existsSync(this.#path(file));
  }

  #path(...parts: string[]): string {
    return join(this.#root, ...parts);
  }
}

function ownerOf(name: string, pid: number | undefined): string {
  const owner = pid === undefined ? '' : recordOf(pid);
  if (owner === undefined) throw new SkeinError('command-failed', `${name}: its process has ended`);
  return owner;
}

/**
 * Resolves the program to its path. Busybox's shell would otherwise prefer its own applets, such as
 * `ip`, to the programs in PATH.
 */
const resolved = ([program, ...args]: Command): string[] => [findProgram({ program }), ...args];
