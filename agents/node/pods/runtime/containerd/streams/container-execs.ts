/**
 * Tells which of a container's execs belongs to which call. Sessions start one at a time, and each
 * claims the exec that appears meanwhile. Probes neither wait nor claim, to stay cheap: they are
 * only listed, and their execs are those that no session has claimed.
 */

import { sleep } from '../../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import { KeyedMutex } from '../../../../../../src/lib/keyed-mutex.ts';
import { type ExecRecord, execRecordsIn } from './exec-records.ts';

type Place = { readonly id: string; readonly bundle: string };

type Starting = {
  /** True once containerd has sent anything, which it does only after the command's start. */
  readonly hasAnswered: boolean;
  readonly hasEnded: boolean;
  readonly exit: Promise<unknown>;
};

/** A command that starts is polled with exponential backoff, for about half a minute. */
const POLLS_MAX = 120;
const POLL_BACKOFF = { initialMs: 10, maxMs: 250 };

export class ContainerExecs {
  /** By container. Held while a probe is cancelled, so that only one exec is dying at a time. */
  readonly cancellations = new KeyedMutex();
  readonly #clock: Clock;
  readonly #starts = new KeyedMutex();
  readonly #starting = new Set<string>();
  /** The running probes, with the ids of their containers. */
  readonly #probes = new Map<object, string>();
  readonly #claimed = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Lists a probe until the returned function is called. */
  addProbe(id: string, probe: object): () => void {
    this.#probes.set(probe, id);
    return () => void this.#probes.delete(probe);
  }

  probesIn(id: string): object[] {
    return [...this.#probes].flatMap(([probe, container]) => (container === id ? [probe] : []));
  }

  isSessionStarting(id: string): boolean {
    return this.#starting.has(id);
  }

  #countRunning(probes: readonly object[]): number {
    return probes.filter((probe) => this.#probes.has(probe)).length;
  }

  async unclaimedIn(bundle: string): Promise<ExecRecord[]> {
    return (await execRecordsIn(bundle)).filter(({ execId }) => !this.#claimed.has(execId));
  }

  /**
   * Runs `start` while no other session of the container starts. `record` resolves with the new
   * exec, or with undefined if the command has ended before it was seen.
   */
  async startSession<T extends Starting>(
    { id, bundle }: { readonly id: string; readonly bundle: string | undefined },
    start: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<{ command: T; record: Promise<ExecRecord | undefined> }> {
    if (bundle === undefined) return { command: await start(), record: Promise.resolve(undefined) };
    const unlock = await this.#starts.take(id, signal);
    this.#starting.add(id);
    const release = () => {
      this.#starting.delete(id);
      unlock();
    };
    try {
      const known = new Set((await execRecordsIn(bundle)).map(({ execId }) => execId));
      const command = await start();
      return { command, record: this.#claim({ id, bundle }, command, known).finally(release) };
    } catch (error) {
      release();
      throw error;
    }
  }

  /** Returns the first defined result of `check`, or undefined after POLLS_MAX calls. */
  async poll<T>(check: () => Promise<T | undefined>): Promise<T | undefined> {
    for (let poll = 0; poll < POLLS_MAX; poll++) {
      const result = await check();
      if (result !== undefined) return result;
      await sleep(backoffMs(poll, POLL_BACKOFF), this.#clock);
    }
    return undefined;
  }

  /**
   * A new exec is the session's if no probe can account for it. Either it has outlasted all probes
   * that ran when it was first seen, or it is the only new one and there are more execs than probes.
   */
  async #claim(
    { id, bundle }: Place,
    command: Starting,
    known: ReadonlySet<string>,
  ): Promise<ExecRecord | undefined> {
    const suspects = new Map<string, readonly object[]>();
    const result = await this.poll(async () => {
      // These are read before the execs, which may change meanwhile.
      const { hasAnswered } = command;
      const cleared = [...suspects].filter(([, probes]) => this.#countRunning(probes) === 0);
      const before = this.probesIn(id);
      const unclaimed = await this.unclaimedIn(bundle);
      const probes = [...new Set([...before, ...this.probesIn(id)])];
      const fresh = unclaimed.filter(({ execId }) => !known.has(execId));
      if (command.hasEnded || (fresh.length === 0 && hasAnswered)) return { record: undefined };
      if (fresh.length === 1 && unclaimed.length > probes.length) return { record: fresh[0] };
      for (const record of fresh) {
        if (cleared.some(([execId]) => execId === record.execId)) return { record };
        if (!suspects.has(record.execId)) suspects.set(record.execId, probes);
      }
      return undefined;
    });
    const record = result?.record;
    if (record !== undefined) {
      this.#claimed.add(record.execId);
      void command.exit.then(() => this.#claimed.delete(record.execId));
    }
    return record;
  }
}
