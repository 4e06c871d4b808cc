/** The world of one run: the code under test, and tasks that run in virtual time. */

import type * as controller from '../../../src/features/volumes/cluster/replicated/decide-volume.ts';
import type * as transitions from '../../../src/features/volumes/kinds/transitions.ts';
import type * as agent from '../../../src/features/volumes/node/decide.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import type { Product } from '../world/product.ts';
import { type TraceSink, World } from '../world/world.ts';

/** The real code. */
export type Rules = typeof transitions & typeof agent & typeof controller;

/** Yields milliseconds to sleep, or a condition to wait for. */
export type Task<T = void> = Generator<number | (() => boolean), T, void>;

/** Its tasks end when it stops running, and pause while its machine is frozen. */
export type Process = { isRunning: boolean; readonly machine?: { readonly isFrozen: boolean } };

type Waiter = { readonly task: Task; readonly process: Process; readonly isDue: () => boolean };

export const TRANSITIONS = 'src/features/volumes/kinds/transitions.ts';
export const DECIDE = 'src/features/volumes/node/decide.ts';
const CONTROLLER = 'src/features/volumes/cluster/replicated/decide-volume.ts';
/** The controller's timeouts run out this much sooner, so that a short run meets them. */
const CLOCK_SPEED = 10;

/** Loads the rules from `product`, or else from the unchanged sources. */
export async function loadRules(product?: Product): Promise<Rules> {
  const load = product?.load ?? ((file: string) => import(`../../../${file}`));
  return Object.assign({}, ...(await Promise.all([TRANSITIONS, DECIDE, CONTROLLER].map(load))));
}

/** Runs tasks, in an order that depends only on the seed. */
export class VolumeWorld extends World<Rules> {
  readonly random: Random;
  steps = 0;
  readonly #stallChance: number;
  readonly #waiters: Waiter[] = [];
  #lastId = 0;

  constructor(rules: Rules, seed: number, trace: TraceSink | undefined) {
    super(rules, trace);
    this.random = seededRandom(seed);
    this.#stallChance = this.random.pick([0, 0.003, 0.02]);
  }

  /** The time that the product sees. */
  get wallMs(): number {
    return this.nowMs * CLOCK_SPEED;
  }

  /** The same in RFC 3339. */
  get now(): string {
    return new Date(this.wallMs).toISOString();
  }

  /** A name that nothing else in the run has. */
  newId(prefix: string): string {
    return `${prefix}${++this.#lastId}`;
  }

  /** How long something takes: now and then, long enough for a whole failover. */
  latencyMs(): number {
    return this.random.int(1, this.mayFail(this.#stallChance) ? 3000 : 15);
  }

  /** True with this probability, but never after the faulty phase. */
  mayFail(probability: number): boolean {
    return !this.calm && this.random.chance(probability);
  }

  /** Counts and traces an event. */
  note(who: string, event: string, details?: unknown): void {
    this.count(event);
    if (this.tracing) this.trace(who, event, JSON.stringify(details)?.replaceAll('"', '') ?? '');
  }

  /** Starts `task` after some latency. */
  spawn(task: Task, process: Process = { isRunning: true }): void {
    this.after(this.latencyMs(), () => this.#resume(task, process));
  }

  /** Runs for `forMs`, or until `afterStep` returns true, and says whether it did. */
  run(forMs: number, afterStep: () => boolean): boolean {
    const endMs = this.nowMs + forMs;
    while (this.#wakeOne() || this.queue.runNext(endMs)) {
      this.steps++;
      if (afterStep()) return true;
    }
    return false;
  }

  #wakeOne(): boolean {
    const waiter = this.#waiters.find(
      ({ process, isDue }) => !process.isRunning || (!process.machine?.isFrozen && isDue()),
    );
    if (waiter === undefined) return false;
    this.#waiters.splice(this.#waiters.indexOf(waiter), 1);
    this.#resume(waiter.task, waiter.process);
    return true;
  }

  #resume(task: Task, process: Process): void {
    if (!process.isRunning) return;
    const next = process.machine?.isFrozen ? () => true : task.next().value;
    if (typeof next === 'number') this.after(next, () => this.#resume(task, process));
    else if (next) this.#waiters.push({ task, process, isDue: next });
  }
}
