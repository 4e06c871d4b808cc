/** Finds nodes that are lost again and again: by a loose cable, or a process that keeps crashing. */

import { STOPPED_AT_ANNOTATION } from '../../common/host-state.ts';
import type { Node } from '../../common/kinds.ts';

/** One node's recent losses. Times are monotonic. */
export type Losses = {
  readonly lostMs: readonly number[];
  /** Since when the node has reported without a loss; undefined while it is lost. */
  readonly backMs: number | undefined;
  /** The node's last orderly stop, as its annotation said at the last loss or the first report. */
  readonly stoppedAt: string | undefined;
};

const LOSSES_MIN = 3;
const WINDOW_MS = 120_000;
/** A flapping node must stay for this long. If it is lost again later, the judge adds a probation. */
const STEADY_MS = 10_000;

/** Records an observation of `node`. Undefined until the node has reported to this leader. Pure. */
export function observeLosses(
  before: Losses | undefined,
  node: Node,
  { state, nowMs }: { readonly state: 'reporting' | 'lost' | 'unknown'; readonly nowMs: number },
): Losses | undefined {
  const stoppedAt = node.metadata.annotations?.[STOPPED_AT_ANNOTATION];
  if (state === 'reporting' && before?.backMs === undefined) {
    return { lostMs: [], stoppedAt, ...before, backMs: nowMs };
  }
  if (state !== 'lost' || before?.backMs === undefined) return before;
  const recent = before.lostMs.filter((lostMs) => nowMs - lostMs < WINDOW_MS);
  // An orderly stop is an operator's or an upgrade's doing, and no fault.
  const lostMs = stoppedAt === before.stoppedAt ? [...recent, nowMs] : recent;
  return { lostMs, backMs: undefined, stoppedAt };
}

/** Forgets the losses so far. A known fault, such as a broken link, has explained them. */
export function excused(losses: Losses | undefined): Losses | undefined {
  return losses && { ...losses, lostMs: [] };
}

/** True while a node that was lost often has not yet stayed for long enough. */
export function isFlapping(losses: Losses | undefined, nowMs: number): boolean {
  const { lostMs = [], backMs = nowMs } = losses ?? {};
  const recent = lostMs.filter((atMs) => backMs - atMs < WINDOW_MS);
  return recent.length >= LOSSES_MIN && nowMs - backMs < STEADY_MS;
}
