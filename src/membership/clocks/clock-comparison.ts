/** Compares this machine's clock with those of others, and corrects the node's `AgreedClock`. */

import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { MemberClock } from '../../control/types.ts';
import { machineNowMs, type Timer } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { type AgreedClock, STEP_MS_MIN } from './agreed-clock.ts';
import { othersProblem, ownProblem } from './clock-problems.ts';
import {
  type Answer,
  decideCorrection,
  decideTime,
  isConfirmed,
  type Reading,
  type Say,
  TOLERANCE_MS,
} from './decide-time.ts';
import { CLOCK, type ClockMessage, type ClockQuestion, readingOf } from './protocol.ts';

/** A machine whose clock is compared. */
export type ClockSource = {
  readonly peer: PeerId;
  readonly node: string;
  readonly say: Say;
  /** A witness has no Node, so the replicas report its wrong clock. */
  readonly isWitness?: boolean;
};

export type ComparisonComponents = {
  readonly clock: AgreedClock;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly inbox: Inbox;
  readonly log: Logger;
  /** Whether a time service synchronizes this machine's clock. */
  readonly isSynchronized: () => boolean;
};

export type ComparisonOptions = {
  /** The machines to ask in a round. Undefined if the cluster has no other machine. */
  readonly sources: () => readonly ClockSource[] | undefined;
  /** The message by which the sources are asked. Default CLOCK. */
  readonly message?: ClockMessage;
  /** Called with each change of what is wrong with this machine's clock. Default: nothing. */
  readonly onProblem?: (problem: string | undefined) => void;
  /** Called when the agreed time has jumped. Default: nothing. */
  readonly onJump?: () => void;
};

/** How often an idle node reads its clock, which finds a step. */
const READ_INTERVAL_MS = 5000;
/** The time between rounds that nothing has caused. */
const ROUND_INTERVAL_MS = { inDoubt: 10_000, differing: 60_000, agreeing: 600_000 };
/** The least time between rounds that other machines cause. */
const CAUSED_INTERVAL_MS = 1000;
/** A node that finds no other clock for this long after its start trusts its own. */
const DOUBT_MS_MAX = 600_000;
/**
 * A wrong clock is reported after this time. A time service corrects the machines of a site one
 * after the other, and the first of them should not lose the leadership for that.
 */
const REPORT_AFTER_MS = 10_000;

type TimerName = 'read' | 'round' | 'caused' | 'report';
/** What is wrong with this machine's clock, and with the clocks of others. */
type Problems = { readonly own?: string | undefined; readonly others?: string | undefined };
type Measured = { readonly source: ClockSource; readonly reading: Reading; readonly atMs: number };

/** Answers other machines from its creation on, and asks them between `start` and `stop`. */
export class ClockComparison {
  readonly #components: ComparisonComponents;
  readonly #stopping = new AbortController();
  readonly #timers = new Map<TimerName, Timer>();
  readonly #createdMs: number;
  #options: ComparisonOptions | undefined;
  /** The round in progress. Callers that arrive meanwhile share `#nextRound`. */
  #round: Promise<unknown> = Promise.resolve();
  #nextRound: Promise<MemberClock[]> | undefined;
  #causedAtMs = Number.NEGATIVE_INFINITY;
  #hasChanged = true;
  /** Whether the agreed time was ever compared with another machine's clock. */
  #wasCompared = false;
  #isConfirmed = false;
  #found: Problems = {};
  #reported: Problems = {};

  constructor(components: ComparisonComponents) {
    this.#components = components;
    this.#createdMs = components.clock.monotonicMs();
    components.inbox.serve(CLOCK, (question) => this.answer(question));
  }

  start(options: ComparisonOptions): void {
    const { clock, log } = this.#components;
    this.#options = options;
    clock.onStep((byMs) => {
      if (Math.abs(byMs) > TOLERANCE_MS) log.info({ byMs }, "this machine's clock has stepped");
      this.announce();
    });
    const read = () => {
      clock.nowMs();
      this.#setTimer('read', READ_INTERVAL_MS, read);
    };
    read();
    void this.compare();
  }

  stop(): void {
    this.#stopping.abort();
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /** Answers a `ClockQuestion`. With `mayCauseRound` false, the asker's changes are ignored. */
  answer({ hasChanged }: ClockQuestion, mayCauseRound = true): Reading | number {
    if (hasChanged === undefined) return machineNowMs(this.#components.clock);
    if (hasChanged && mayCauseRound) this.compareSoon();
    return this.#ownReading();
  }

  /**
   * Runs a round that begins after this call. Resolves with how far the clock of each machine that
   * has answered is ahead of this machine's clock. Never rejects.
   */
  compare(): Promise<MemberClock[]> {
    this.#nextRound ??= this.#round.then(() => {
      this.#nextRound = undefined;
      return this.#runRound();
    });
    this.#round = this.#nextRound;
    return this.#nextRound;
  }

  /** Runs a round, and makes the machines that it asks run one too. */
  announce(): void {
    this.#hasChanged = true;
    void this.compare();
  }

  /** Resolves at once, unless the time is in doubt: then after a round, whatever its result. */
  async compareIfInDoubt(): Promise<void> {
    if (this.#components.clock.isInDoubt()) await this.compare();
  }

  /** Makes `peer` run a round. A peer that does not get the request runs one later by itself. */
  async tell(peer: PeerId): Promise<void> {
    await this.#ask(peer, CLOCK, { hasChanged: true });
  }

  /**
   * The wrong clocks of machines that cannot report them: witnesses, and nodes of release 0.5.0.
   */
  othersProblem(): string | undefined {
    return this.#reported.others;
  }

  /** Runs a round that another machine has caused. Such rounds are limited in rate. */
  compareSoon(): void {
    if (this.#timers.has('caused')) return;
    const { clock } = this.#components;
    const delayMs = Math.max(0, this.#causedAtMs + CAUSED_INTERVAL_MS - clock.monotonicMs());
    this.#setTimer('caused', delayMs, () => {
      this.#causedAtMs = clock.monotonicMs();
      void this.compare();
    });
  }

  async #runRound(): Promise<MemberClock[]> {
    const options = this.#options;
    if (options === undefined || this.#stopping.signal.aborted) return [];
    const { clock } = this.#components;
    const sources = options.sources();
    const measured = await this.#measure(sources ?? [], options.message ?? CLOCK);
    if (this.#stopping.signal.aborted) return [];
    const own = this.#ownReading();
    const presentMs = clock.correctionMs();
    const answers = measured.map((one) => answerAt(one, clock.monotonicMs()));
    const isKept = this.#wasCompared && sources !== undefined;
    const decision = decideTime(own, answers, isKept ? clock.nowMs() : own.machineMs);
    this.#wasCompared ||= decision.basis !== 'alone';
    this.#isConfirmed = isConfirmed(decision.timeMs, [own, ...answers]);
    const hasWaited = clock.monotonicMs() - this.#createdMs >= DOUBT_MS_MAX;
    const hasAnswer = answers.some((one) => one.say !== 'authority' || one.agreedMs !== undefined);
    if (sources === undefined || hasAnswer || hasWaited) clock.endDoubt();
    this.#jump(decideCorrection(decision.timeMs - own.machineMs, presentMs) - presentMs);
    this.#report({
      own: ownProblem(-clock.correctionMs(), decision),
      others: othersProblem(answers, decision),
    });
    const clocks = answers.map(({ node, machineMs }) => ({
      node,
      aheadMs: machineMs - own.machineMs,
    }));
    const isDiffering = clock.correctionMs() !== 0 || this.#found.others !== undefined;
    const state = clock.isInDoubt() ? 'inDoubt' : isDiffering ? 'differing' : 'agreeing';
    this.#setTimer('round', ROUND_INTERVAL_MS[state], () => void this.compare());
    return clocks;
  }

  async #measure(sources: readonly ClockSource[], message: ClockMessage): Promise<Measured[]> {
    const { clock } = this.#components;
    const question = { hasChanged: this.#hasChanged };
    this.#hasChanged = false;
    const measured = await Promise.all(
      sources.map(async (source) => {
        const askedMs = clock.monotonicMs();
        const reading = await this.#ask(source.peer, message, question);
        const tookMs = clock.monotonicMs() - askedMs;
        // After a stall of this process, an answer can arrive before the overdue deadline fires.
        const isUsable = reading !== undefined && tookMs <= message.deadlineMs;
        return isUsable ? [{ source, reading, atMs: askedMs + tookMs / 2 }] : [];
      }),
    );
    return measured.flat();
  }

  #ask(peer: PeerId, message: ClockMessage, question: ClockQuestion): Promise<Reading | undefined> {
    const request = { peer, body: question, signal: this.#stopping.signal };
    return askPeer(this.#components.mesh, message, request).then(readingOf, () => undefined);
  }

  #ownReading(): Reading {
    const { clock, isSynchronized } = this.#components;
    const agreedMs = clock.nowMs();
    return {
      machineMs: agreedMs - clock.correctionMs(),
      ...(!clock.isInDoubt() && { agreedMs }),
      isSynchronized: isSynchronized(),
      ...(!this.#isConfirmed && { isUnconfirmed: true }),
    };
  }

  #jump(byMs: number): void {
    const { clock, log } = this.#components;
    clock.jump(byMs);
    if (Math.abs(byMs) < STEP_MS_MIN) return;
    log.info({ byMs, correctionMs: clock.correctionMs() }, "this node takes the cluster's time");
    this.#options?.onJump?.();
    this.announce();
  }

  /** A problem ends or changes at once, but begins only after REPORT_AFTER_MS. */
  #report(found: Problems): void {
    this.#found = found;
    const { own, others } = this.#reported;
    this.#publish({ own: own && found.own, others: others && found.others });
    if (found.own === this.#reported.own && found.others === this.#reported.others) {
      this.#timers.get('report')?.cancel();
      this.#timers.delete('report');
    } else if (!this.#timers.has('report')) {
      this.#setTimer('report', REPORT_AFTER_MS, () => this.#publish(this.#found));
    }
  }

  #publish(problems: Problems): void {
    const isChanged = problems.own !== this.#reported.own;
    this.#reported = problems;
    if (isChanged) this.#options?.onProblem?.(problems.own);
  }

  #setTimer(name: TimerName, delayMs: number, action: () => void): void {
    if (this.#stopping.signal.aborted) return;
    this.#timers.get(name)?.cancel();
    const timer = this.#components.clock.after(delayMs, () => {
      this.#timers.delete(name);
      action();
    });
    this.#timers.set(name, timer);
  }
}

/** Returns what the source's clocks show at the monotonic time `nowMs`. */
function answerAt({ source, reading, atMs }: Measured, nowMs: number): Answer & ClockSource {
  const { machineMs, agreedMs } = reading;
  return {
    ...source,
    ...reading,
    machineMs: machineMs + nowMs - atMs,
    ...(agreedMs !== undefined && { agreedMs: agreedMs + nowMs - atMs }),
  };
}
