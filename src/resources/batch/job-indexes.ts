/** Identity of a Job's pods: their labels, and sets of completion indexes (`1,3-5,7`). */

/** Indexes from `first` to `last`, both included. */
export type IndexRange = readonly [first: number, last: number];

/** Labels with the Job's name: the current one and the legacy one. */
export const JOB_NAME_LABELS = ['batch.kubernetes.io/job-name', 'job-name'] as const;
/** Labels with the Job's uid: the current one and the legacy one. */
export const JOB_UID_LABELS = ['batch.kubernetes.io/controller-uid', 'controller-uid'] as const;

/**
 * Parses the ranges; returns upstream's error message for malformed text. An empty text is an empty
 * set.
 */
export function parseIndexes(text: string, completions: number): readonly IndexRange[] | string {
  if (text === '') return [];
  const ranges: IndexRange[] = [];
  let previous = -1;
  for (const part of text.split(',')) {
    const limits = part.split('-');
    if (limits.length > 2) {
      return `the fragment ${JSON.stringify(part)} violates the requirement that an index interval can have at most two parts separated by '-'`;
    }
    const [first = Number.NaN, last = first] = limits.map(wholeNumber);
    const broken = limits.find((limit) => Number.isNaN(wholeNumber(limit)));
    if (broken !== undefined) {
      return `cannot convert string to integer for index: ${JSON.stringify(broken)}`;
    }
    for (const index of [first, last]) {
      if (index >= completions) {
        return `too large index: ${JSON.stringify(String(index))}`;
      }
    }
    if (limits.length === 2 && first >= last) {
      return `non-increasing order, previous: ${first}, current: ${last}`;
    }
    if (first <= previous) return `non-increasing order, previous: ${previous}, current: ${first}`;
    previous = last;
    ranges.push([first, last]);
  }
  return ranges;
}

/**
 * A set of completion indexes. It stores ranges, because a short text such as `0-2000000000` can
 * name two billion indexes.
 */
export class IndexSet {
  /** Sorted in ascending order. No two ranges overlap or are adjacent. */
  readonly #ranges: [first: number, last: number][] = [];

  /** Parses `text`. The set is empty if the text is malformed. */
  constructor(text: string | undefined, completions: number) {
    const ranges = parseIndexes(text ?? '', completions);
    if (typeof ranges === 'string') return;
    for (const [first, last] of ranges) {
      const latest = this.#ranges.at(-1);
      if (latest?.[1] === first - 1) latest[1] = last;
      else this.#ranges.push([first, last]);
    }
  }

  get size(): number {
    return this.#ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
  }

  /** The lowest index from `from` on that is not in the set. */
  nextAbsent(from: number): number {
    const range = this.#ranges[this.#positionOf(from)];
    return range !== undefined && range[0] <= from ? range[1] + 1 : from;
  }

  has(index: number): boolean {
    return this.nextAbsent(index) !== index;
  }

  add(index: number): void {
    if (this.nextAbsent(index) !== index) return;
    const at = this.#positionOf(index);
    const [before, after] = [this.#ranges[at - 1], this.#ranges[at]];
    const first = before?.[1] === index - 1 ? before[0] : index;
    const last = after?.[0] === index + 1 ? after[1] : index;
    const [joinsBefore, joinsAfter] = [Number(first < index), Number(last > index)];
    this.#ranges.splice(at - joinsBefore, joinsBefore + joinsAfter, [first, last]);
  }

  /** How many indexes are in both sets. */
  countCommon(other: IndexSet): number {
    let count = 0;
    for (const [first, last] of this.#ranges) {
      for (let at = other.#positionOf(first); ; at++) {
        const range = other.#ranges[at];
        if (range === undefined || range[0] > last) break;
        count += Math.min(last, range[1]) - Math.max(first, range[0]) + 1;
      }
    }
    return count;
  }

  /** The lowest index that is in both sets. */
  firstCommon(other: IndexSet): number | undefined {
    for (const [first, last] of this.#ranges) {
      const range = other.#ranges[other.#positionOf(first)];
      if (range !== undefined && range[0] <= last) return Math.max(first, range[0]);
    }
    return undefined;
  }

  /** Formats the set as `1,3-5,7`. Three or more consecutive indexes become a range. */
  toString(): string {
    const textOf = ([first, last]: IndexRange) =>
      first === last ? `${first}` : `${first}${last === first + 1 ? ',' : '-'}${last}`;
    return this.#ranges.map(textOf).join(',');
  }

  /** The position of the first range that does not end before `index`. */
  #positionOf(index: number): number {
    let [low, high] = [0, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#ranges[middle]?.[1] ?? index) < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function wholeNumber(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : Number.NaN;
}
