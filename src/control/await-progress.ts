/**
 * Waits for as long as there is progress. No fixed time suits both a server, which starts a node in
 * two seconds, and a small board or an emulated machine, which takes minutes.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { Progress } from './start-progress.ts';

export type Patience = {
  /** The wait is given up after this long without a new step and with almost no work done. */
  readonly quietMs: number;
  /** The wait is also given up after this long in one step, even if the process keeps working. */
  readonly stepMsMax: number;
};

export type ProgressWait = {
  /** Returns the current progress. `done`, or `ended` if the process has ended, stops the wait. */
  readonly observe: () => Promise<Progress | 'done' | 'ended'>;
  /** Takes lines for the user. Default: none are shown. */
  readonly show?: (line: string) => void;
  /** Default: 3 minutes of quiet, 30 in one step. */
  readonly patience?: Patience;
  /** Default: real time. */
  readonly time?: { nowMs(): number; sleep(ms: number): Promise<void> };
};

export type WaitOutcome =
  | { readonly kind: 'done' | 'ended' }
  /** `why` names the step and the time, as a clause. */
  | { readonly kind: 'late'; readonly why: string };

const START_PATIENCE: Patience = { quietMs: 180_000, stepMsMax: 1_800_000 };
/**
 * The share of a processor above which a node counts as working. A node that only waits uses less,
 * for its timers and for answering our polls.
 */
const WORKING_SHARE = 0.05;
/** A shorter wait shows nothing. */
const SILENT_MS = 3000;
const REMINDER_MS = 30_000;
/**
 * The pause between polls grows with the time waited, because on a slow machine polling takes
 * processor time from the node.
 */
const POLL_MS = { least: 50, most: 1000, share: 0.05 };
const REAL_TIME = { nowMs: () => performance.now(), sleep: (ms: number) => delay(ms) };

/** Observes until the wait is done, or progress has ended. Rejects if `observe` does. */
export async function awaitProgress(wait: ProgressWait): Promise<WaitOutcome> {
  const { observe, show, patience = START_PATIENCE, time = REAL_TIME } = wait;
  const { quietMs, stepMsMax } = patience;
  const beganMs = time.nowMs();
  let step = { name: '', sinceMs: beganMs };
  let advanced = { workMs: 0, atMs: beganMs };
  let shown = { name: '', atMs: beganMs };
  for (;;) {
    const seen = await observe();
    if (typeof seen === 'string') return { kind: seen };
    const nowMs = time.nowMs();
    const isNewStep = seen.step !== step.name;
    if (isNewStep) step = { name: seen.step, sinceMs: nowMs };
    if (isNewStep || seen.workMs - advanced.workMs >= quietMs * WORKING_SHARE) {
      advanced = { workMs: seen.workMs, atMs: nowMs };
    }
    if (nowMs - advanced.atMs >= quietMs) {
      return { kind: 'late', why: `no progress for ${seconds(quietMs)} while ${step.name}` };
    }
    if (nowMs - step.sinceMs >= stepMsMax) {
      return { kind: 'late', why: `still ${step.name} after ${seconds(stepMsMax)} of work` };
    }
    const waitedMs = nowMs - beganMs;
    const isShown = shown.name === step.name;
    if (waitedMs >= SILENT_MS && (!isShown || nowMs - shown.atMs >= REMINDER_MS)) {
      show?.(`${seconds(waitedMs).padStart(6)}  ${isShown ? 'still ' : ''}${step.name}`);
      shown = { name: step.name, atMs: nowMs };
    }
    await time.sleep(Math.min(POLL_MS.most, Math.max(POLL_MS.least, waitedMs * POLL_MS.share)));
  }
}

const seconds = (ms: number): string => `${Math.round(ms / 1000)} s`;
