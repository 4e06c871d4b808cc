/** Orders the lines of several streams by time: all of them, or the last ones. */

import { SkeinError } from '../../../lib/errors.ts';
import type { SearchRecord } from '../protocol/search.ts';

export type Line = Extract<SearchRecord, { type: 'line' }>;

/** Batches of lines, the oldest first. */
export type Lines = AsyncGenerator<readonly Line[], void>;

/** A stream is not started before the merge has reached `from`, the earliest time of its lines. */
export type MergeInput = { readonly from: string; readonly lines: Lines };

type Open = { readonly lines: Lines; batch: readonly Line[] };

/** About how many lines are sorted without a pause. */
const ROUND_LINES = 2_000;
const TAIL_CHARACTERS_MAX = 8 * 1024 * 1024;

/** Holds one batch of each stream that has begun. Throws overloaded if more than `openMax` overlap. */
export async function* mergeByTime(inputs: readonly MergeInput[], openMax: number): Lines {
  const waiting = inputs.toSorted((a, b) => compare(b.from, a.from));
  const open = new Set<Open>();
  try {
    for (;;) {
      for (const one of open) if (one.batch.length === 0 && !(await refill(one))) open.delete(one);
      if (open.size > openMax) {
        const problem = `more than ${openMax} containers have written at the same time`;
        throw new SkeinError('overloaded', `${problem}; select fewer, or ask for the last lines`);
      }
      const next = waiting.at(-1);
      const share = Math.ceil(ROUND_LINES / open.size);
      const ends = [...open].flatMap(({ batch }) => (batch[share] ?? batch.at(-1))?.time ?? []);
      const [horizon] = [...ends, ...(next ? [next.from] : [])].sort();
      if (horizon === undefined) return;
      const due = [...open].flatMap((one) => takeUntil(one, horizon, share));
      if (due.length > 0) yield due.sort(byTime);
      if (next?.from !== horizon) continue;
      open.add({ lines: next.lines, batch: [] });
      waiting.pop();
    }
  } finally {
    await Promise.all([...open].map(({ lines }) => lines.return()));
  }
}

/** Keeps the latest `count` lines. The lines may be added in any order. */
export class LatestLines {
  readonly #count: number;
  #lines: Line[] = [];

  constructor(count: number) {
    this.#count = count;
  }

  /** The oldest first. */
  get lines(): readonly Line[] {
    return this.#lines;
  }

  /** True if `count` lines are held, all later than `time`, so that no earlier line can get in. */
  isFullAfter(time: string): boolean {
    return this.#lines.length === this.#count && time < (this.#lines[0]?.time ?? '~');
  }

  /** Throws overloaded if the lines are too long to hold. */
  add(batch: readonly Line[]): void {
    const all = this.#lines.concat(batch).sort(byTime);
    this.#lines = all.slice(Math.max(0, all.length - this.#count));
    if (this.#lines.reduce((sum, { text }) => sum + text.length, 0) <= TAIL_CHARACTERS_MAX) return;
    const problem = `the last ${this.#count} lines have over ${TAIL_CHARACTERS_MAX} characters`;
    throw new SkeinError('overloaded', `${problem}; ask for fewer, or for a time`);
  }

  /** Yields the lines, the oldest first, in batches of at most ROUND_LINES. */
  *batches(): Generator<readonly Line[], void> {
    for (let at = 0; at < this.#lines.length; at += ROUND_LINES)
      yield this.#lines.slice(at, at + ROUND_LINES);
  }
}

async function refill(one: Open): Promise<boolean> {
  while (one.batch.length === 0) {
    const { done, value } = await one.lines.next();
    if (done) return false;
    one.batch = value;
  }
  return true;
}

/**
 * Takes the batch's lines up to the last one at or before `horizon`, at most `share + 1`. Searching
 * from the end lets the merge advance even if a clock was set back and times are out of order.
 */
function takeUntil(one: Open, horizon: string, share: number): readonly Line[] {
  const { batch } = one;
  const end = batch.slice(0, share + 1).findLastIndex(({ time }) => time <= horizon) + 1;
  one.batch = batch.slice(end);
  return batch.slice(0, end);
}

const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0);
const byTime = (a: Line, b: Line): number => compare(a.time, b.time);
