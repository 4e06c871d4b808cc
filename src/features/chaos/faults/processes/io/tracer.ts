/** Traces the system calls of processes, and applies a fault's effects to them. */

import {
  attach,
  detach,
  interrupt,
  nextStop,
  resume,
  type Stop,
  syscallOf,
} from '../../../../../faults/ptrace.ts';
import { threadsOf } from '../containers.ts';
import type { Orders } from '../orders.ts';
import type { Count, ProcessFault } from '../serve.ts';
import { type Effect, effectsOf } from './effects.ts';
import type { IoFault } from './fault.ts';
import { requireDirectory } from './links.ts';

/**
 * After handling stops for this long without a break, yield to the event loop so that timers run.
 */
const TURN_MS = 2;
/** When threads are released, how long to wait for calls whose results still have to be set. */
const DRAIN_MS = 100;

export class Tracer implements ProcessFault<IoFault> {
  readonly #effectOf: ReturnType<typeof effectsOf>;
  readonly #traced = new Set<number>();
  readonly #held = new Set<number>();
  /** Threads that will be detached at their next stop. */
  readonly #leaving = new Set<number>();
  readonly #atExit = new Map<number, Required<Effect>['atExit']>();
  /** Threads whose system call is being delayed. */
  readonly #delayed = new Map<number, { readonly stop: Stop; readonly timer: NodeJS.Timeout }>();

  constructor(fault: IoFault, count: Count) {
    this.#effectOf = effectsOf(fault, count);
    process.on('SIGCHLD', () => this.#handleStops());
  }

  async hold(pid: number, { fault }: Orders<IoFault>): Promise<void> {
    for (const tid of threadsOf(pid)) {
      this.#held.add(tid);
      this.#leaving.delete(tid);
      if (!this.#traced.has(tid) && attach(tid, true)) this.#traced.add(tid);
    }
    // Check this only after attaching. If the program creates the directory later, the fault then
    // applies from its first use.
    requireDirectory(pid, fault.directory);
  }

  releaseOthers(): void {
    for (const tid of this.#traced.difference(this.#held)) {
      this.#leaving.add(tid);
      const delayed = this.#delayed.get(tid);
      if (delayed) this.#goOn(delayed.stop);
      else interrupt(tid);
    }
    this.#held.clear();
    // A cancelled call must get its errno, also if this process is about to exit.
    const endMs = performance.now() + DRAIN_MS;
    const isOpen = (): boolean => this.#leaving.values().some((tid) => this.#atExit.has(tid));
    while (isOpen() && performance.now() < endMs) this.#handleStops();
  }

  #handleStops(): void {
    const endMs = performance.now() + TURN_MS;
    for (let stop = nextStop(); stop !== undefined; stop = nextStop()) {
      this.#handle(stop);
      if (performance.now() < endMs) continue;
      setImmediate(() => this.#handleStops());
      return;
    }
  }

  #handle(stop: Stop): void {
    const { tid } = stop;
    if (stop.kind === 'gone') {
      this.#forget(tid);
      return;
    }
    this.#traced.add(tid);
    const delayMs = stop.kind === 'syscall' ? this.#atSyscall(tid) : undefined;
    if (delayMs === undefined) this.#goOn(stop);
    else this.#delayed.set(tid, { stop, timer: setTimeout(() => this.#goOn(stop), delayMs) });
  }

  /** Handles a stop at a system call. Returns how long to delay the thread, if at all. */
  #atSyscall(tid: number): number | undefined {
    const call = syscallOf(tid);
    const atExit = this.#atExit.get(tid);
    this.#atExit.delete(tid);
    try {
      if (call.kind === 'exit') atExit?.(call.result);
      if (call.kind !== 'entry' || this.#leaving.has(tid)) return undefined;
      const effect = this.#effectOf(call.number, { tid, args: call.args });
      if (effect?.atExit) this.#atExit.set(tid, effect.atExit);
      return effect?.delayMs;
    } catch {
      // The call has a bad descriptor or address. Let it run: the kernel returns its own error.
      return undefined;
    }
  }

  #goOn(stop: Stop): void {
    this.#endDelay(stop.tid);
    if (this.#leaving.has(stop.tid) && !this.#atExit.has(stop.tid)) {
      detach(stop);
      this.#forget(stop.tid);
    } else resume(stop);
  }

  #endDelay(tid: number): void {
    clearTimeout(this.#delayed.get(tid)?.timer);
    this.#delayed.delete(tid);
  }

  #forget(tid: number): void {
    this.#endDelay(tid);
    for (const threads of [this.#traced, this.#leaving, this.#atExit]) threads.delete(tid);
  }
}
