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

/** Formats a set of indexes; consecutive ones become a range. */
export function formatIndexes(indexes: Iterable<number>): string {
  const sorted = [...new Set(indexes)].sort((a, b) => a - b);
  const ranges: [number, number][] = [];
  for (const index of sorted) {
    const latest = ranges.at(-1);
    if (latest !== undefined && latest[1] === index - 1) latest[1] = index;
    else ranges.push([index, index]);
  }
  return ranges
    .map(([first, last]) => {
      if (first === last) return String(first);
      return last === first + 1 ? `${first},${last}` : `${first}-${last}`;
    })
    .join(',');
}

/** The single indexes of a text; empty if it is malformed. */
export function indexesOf(text: string | undefined, completions: number): Set<number> {
  const ranges = parseIndexes(text ?? '', completions);
  const indexes = new Set<number>();
  if (typeof ranges === 'string') return indexes;
  for (const [first, last] of ranges) {
    for (let index = first; index <= last; index++) indexes.add(index);
  }
  return indexes;
}

function wholeNumber(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : Number.NaN;
}
