/** What has happened between two readings of a GameDay's status, as lines for a terminal. Pure. */

import type { GameDayStatus, StepStatus } from '../../kinds/game-day.ts';
import { formatOffset } from '../../plots/game-day.ts';
import { namesOf, outcomeOf } from './report/words.ts';

/** `key` identifies the line even if its text changes, as it does when a fault gains a target. */
type Line = { readonly key: string; readonly atMs: number; readonly text: string };

/** The lines in the order of time; none if nothing has changed. */
export function progressLines(
  before: GameDayStatus | undefined,
  now: GameDayStatus | undefined,
): string[] {
  if (now === undefined) return [];
  const known = new Set(linesOf(before).map(({ key }) => key));
  const lines = linesOf(now).filter((line) => !known.has(line.key));
  if (now.phase === 'Paused' && before?.phase !== 'Paused') {
    lines.push({ key: 'pause', atMs: now.countedUntilMs, text: 'paused by its annotation' });
  }
  return lines
    .sort((a, b) => a.atMs - b.atMs)
    .map(({ atMs, text }) => `${formatOffset(atMs).padStart(7)}  ${text}`);
}

function linesOf(status: GameDayStatus | undefined): Line[] {
  if (status === undefined) return [];
  const { seed, steps, timeline } = status;
  return [
    { key: 'start', atMs: 0, text: `checking the steady state; the seed is ${seed}` },
    ...steps.flatMap((step, index) => stepLines(step, `[${index + 1}/${steps.length}]`)),
    ...timeline
      .filter(({ topic }) => topic !== 'fault')
      .map(({ atMs, text }) => ({ key: `${atMs} ${text}`, atMs, text })),
  ];
}

function stepLines(step: StepStatus, position: string): Line[] {
  const { name, injectedAtMs, faultEndedAtMs, endedAtMs, targets = [] } = step;
  const line = (event: string, atMs: number | undefined, text: string) =>
    atMs === undefined
      ? []
      : [{ key: `${position} ${event}`, atMs, text: `${position} ${name}: ${text}` }];
  return [
    ...line('injected', injectedAtMs, `injected into ${namesOf(targets)}`),
    ...line('over', faultEndedAtMs, 'the fault is over; waiting for the steady state'),
    ...line('ended', endedAtMs, outcomeOf(step)),
  ];
}
