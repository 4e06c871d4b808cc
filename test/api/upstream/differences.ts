/** Compares two servers' answers to a step of a scenario, as lines of play.ts. */

import { isDeepStrictEqual } from 'node:util';
import { parseJson } from '../../../src/lib/exact-json.ts';
import type { Step } from './scenarios.ts';

/** `place` is a pointer into the answers, or empty if either is a refusal. */
export type Difference = {
  readonly place: string;
  readonly theirs: unknown;
  readonly ours: unknown;
};

export function differencesOf(recorded: string, ours: string): readonly Difference[] {
  const theirs = asFaultOfClient(recorded);
  if (theirs === ours) return [];
  if (isRefusal(theirs) || isRefusal(ours)) return [{ place: '', theirs, ours }];
  return placesOf(answerIn(theirs), answerIn(ours), '');
}

/** The report of a step's differences; `index` counts from 0. */
export function reportOf(index: number, step: Step, differences: readonly Difference[]): string {
  const { method, path, body } = step;
  const lines = differences.flatMap(({ place, theirs, ours }) =>
    place === ''
      ? [`upstream: ${theirs}`, `Skein:    ${ours}`]
      : [
          `${place}:`,
          `  upstream: ${JSON.stringify(theirs)}`,
          `  Skein:    ${JSON.stringify(ours)}`,
        ],
  );
  return [`${index + 1} ${method} ${path} ${JSON.stringify(body) ?? ''}`, ...lines].join('\n    ');
}

export const isRefusal = (line: string): boolean => /^[45]/.test(line);

/**
 * Upstream returns 500 for some invalid requests. Skein returns a client error with the same
 * message.
 */
export const asFaultOfClient = (line: string): string =>
  line.startsWith('500 ') && !line.includes('"reason":')
    ? `400${line.slice(3, -2)},"reason":"BadRequest"}}`
    : line;

function placesOf(theirs: unknown, ours: unknown, place: string): readonly Difference[] {
  if (isDeepStrictEqual(theirs, ours)) return [];
  if (!isRecord(theirs) || !isRecord(ours)) return [{ place, theirs, ours }];
  const names = new Set([...Object.keys(theirs), ...Object.keys(ours)]);
  return [...names].flatMap((name) => placesOf(theirs[name], ours[name], `${place}/${name}`));
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

const answerIn = (line: string): unknown => ({
  code: line.slice(0, 3),
  ...(parseJson(line.slice(4) || '{}') as object),
});
