/**
 * Tells which of a container's execs belongs to which call. Sessions start one at a time, and each
 * claims the exec that appears meanwhile. Probes neither wait nor claim, to stay cheap: they are
 * only counted, and their execs are those that no session has claimed.
 */

import { sleep } from '../../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../../../src/lib/clock.ts';
import { KeyedMutex } from '../../../../../../src/lib/keyed-mutex.ts';
import { type ExecRecord, execRecordsIn } from './exec-records.ts';

/** A command that is starting is polled with exponential backoff, for about half a minute. */
const POLLS_MAX = 120;
const POLL_BACKOFF = { initialMs: 10, maxMs: 250 };

export class ContainerExecs {
  readonly #clock: Clock;
  readonly #starts = new KeyedMutex();
  /** The number of running probes, by container. */
  readonly #probes = new Map<string, number>();
  readonly #claimed = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a probe until the returned function is called. */
  countProbe(id: string): () => void {
    this.#probes.set(id, this.probesIn(id) + 1);
    return () => {
      if (this.probesIn(id) > 1) this.#probes.set(id, this.probesIn(id) - 1);
      else this.#probes.delete(id);
    };
  }

  probesIn(id: string): number {
    return this.#probes.get(id) ?? 0;
  }

  async unclaimedIn(bundle: string): Promise<ExecRecord[]> {
    return (await execRecordsIn(bundle)).filter(({ execId }) => !this.#claimed.has(execId));
  }

  /** Returns false if the exec is claimed already. */
  claim({ execId }: ExecRecord, until: Promise<unknown>): boolean {
    if (this.#claimed.has(execId)) return false;
    this.#claimed.add(execId);
    void until.then(() => this.#claimed.delete(execId));
    return true;
  }

  /**
   * Runs `start` while no other session of the container starts. `record` resolves with the new
   * exec, or with undefined if the command has ended before it was seen.
   */
  async startSession<T extends { readonly hasEnded: boolean; readonly exit: Promise<unknown> }>(
    { id, bundle }: { readonly id: string; readonly bundle: string | undefined },
    start: () => Promise<T>,
    signal: AbortSignal,
  ): Promise<{ command: T; record: Promise<ExecRecord | undefined> }> {
    if (bundle === undefined) return { command: await start(), record: Promise.resolve(undefined) };
    const release = await this.#starts.take(id, signal);
    try {
      const known = new Set((await execRecordsIn(bundle)).map(({ execId }) => execId));
      const command = await start();
      const record = this.poll(async () => {
        if (command.hasEnded) return { found: undefined };
        const found = await this.#newRecord(id, bundle, known);
        return found && this.claim(found, command.exit) ? { found } : undefined;
      });
      return { command, record: record.then((result) => result?.found).finally(release) };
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

  /** A single new exec is the session's only if the probes cannot account for it. */
  async #newRecord(
    id: string,
    bundle: string,
    known: ReadonlySet<string>,
  ): Promise<ExecRecord | undefined> {
    const probesBefore = this.probesIn(id);
    const unclaimed = await this.unclaimedIn(bundle);
    const fresh = unclaimed.filter(({ execId }) => !known.has(execId));
    const probes = Math.max(probesBefore, this.probesIn(id));
    return fresh.length === 1 && unclaimed.length > probes ? fresh[0] : undefined;
  }
}
