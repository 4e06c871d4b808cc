/**
 * Virtual time for tests whose members talk over real sockets or turns of the event loop, and so
 * cannot be stepped by hand. It keeps pace with the machine's clock while this process gets to run,
 * but moves by at most 5 ms in a turn. So a process that waits a second for a CPU, or computes for
 * one, loses no leader and misses no deadline. It stands still while no timer waits.
 */

import type { Clock } from '../../src/lib/clock.ts';
import { VirtualClock } from './virtual-clock.ts';

const TICK_MS = 4;
const STEP_MS_MAX = 5;

const virtual = new VirtualClock();
let isTicking = false;

/** The one paced clock of this process. Its wall time is the machine's; its timers keep no process alive. */
export const pacedClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => virtual.monotonicMs(),
  soon: (action) => virtual.soon(action),
  after: (delayMs, action) => {
    if (!isTicking) tickLater();
    return virtual.after(delayMs, action);
  },
};

function tickLater(): void {
  isTicking = true;
  const sinceMs = performance.now();
  setTimeout(() => {
    const stepMs = Math.min(STEP_MS_MAX, performance.now() - sinceMs);
    // Before the actions, of which one may throw.
    isTicking = false;
    if (virtual.msToNext() !== undefined) tickLater();
    virtual.advance(stepMs);
  }, TICK_MS).unref();
}
