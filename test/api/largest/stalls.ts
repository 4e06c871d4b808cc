/** The limit of all stalls, and the requests that are measured. */

import type { Test } from 'tap';
import { measureTurns } from '../../support/longest-turn.ts';
import { slowness } from '../../support/slowness.ts';
import type { Ask, Harness } from '../http/harness.ts';

/** Longest time in which nobody else has a turn, whatever is asked. */
const GOAL_MS = 100;
/** Collections of garbage, and code that is not compiled yet. */
const TOLERANCE = 2;

/** The processor time of one turn from which on a test fails. */
export function stallLimitMs(): number {
  return GOAL_MS * TOLERANCE * slowness();
}

export type Outcome = { readonly code: number; readonly text: string };

/** Sends a request, whose body should be bytes already, and fails if it holds the event loop for too long. */
export async function askWithoutStall(
  t: Test,
  server: Harness,
  { what, path, ...ask }: Ask & { readonly what: string; readonly path: string },
): Promise<Outcome> {
  const { result, longestMs } = await measureTurns(async (): Promise<Outcome> => {
    const response = await server.open(path, ask);
    const head: Buffer[] = [];
    for await (const chunk of response) if (head.length === 0) head.push(chunk as Buffer);
    return { code: response.statusCode ?? 0, text: String(head[0] ?? '').slice(0, 1_000) };
  });
  const limitMs = stallLimitMs();
  if (process.env['SKEIN_TEST_STALLS'] !== undefined) {
    t.comment(`${longestMs.toFixed(0).padStart(5)} ms ${result.code} ${what}`);
  }
  t.ok(longestMs < limitMs, `${what}: ${longestMs.toFixed(0)} ms of ${limitMs.toFixed(0)}`);
  return result;
}
