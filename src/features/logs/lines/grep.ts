/** Matches the text of lines with the real `grep -E`. */

import { text as readAll } from 'node:stream/consumers';
import { hasCode, SkeinError } from '../../../lib/errors.ts';
import type { Line, Lines } from './merge.ts';
import { grepStage, pipeThrough } from './pipeline.ts';

export type Pattern = { readonly text: string; readonly ignoreCase: boolean };

/** The approximate input size for one run of grep. A line counts as at least LINE_CHARACTERS. */
const BATCH_CHARACTERS = 512 * 1024;
const LINE_CHARACTERS = 64;
/** The CPU limit for one batch. An ordinary pattern needs only milliseconds. */
const CPU_SECONDS = 5;

/** Yields the lines that match. Throws config-invalid if grep refuses the pattern or exceeds a limit. */
export async function* matching(lines: Lines, pattern: Pattern, signal: AbortSignal): Lines {
  let held: Line[] = [];
  let size = 0;
  for await (const batch of lines) {
    for (const line of batch) {
      held.push(line);
      size += Math.max(LINE_CHARACTERS, line.text.length);
    }
    if (size < BATCH_CHARACTERS) continue;
    yield await grep(held, pattern, signal);
    [held, size] = [[], 0];
  }
  if (held.length > 0) yield await grep(held, pattern, signal);
}

/**
 * Returns the lines that match. Rejects with the same errors as `matching`, even if `lines` is
 * empty, so a call without lines validates the pattern.
 */
export async function grep(
  lines: readonly Line[],
  { text, ignoreCase }: Pattern,
  signal: AbortSignal,
): Promise<Line[]> {
  const stages = [grepStage(`-nE${ignoreCase ? 'i' : ''} -e "$1"`), 'cut -d: -f1'];
  const input = lines.map((line) => `${line.text}\n`).join('');
  const pipeline = { stages, args: [text], cpuSeconds: CPU_SECONDS, locale: 'C.UTF-8' } as const;
  try {
    const numbers = await readAll(pipeThrough(input, pipeline, signal));
    return numbers.split('\n').flatMap((number) => lines[Number(number) - 1] ?? []);
  } catch (cause) {
    if (!hasCode(cause, 'command-failed')) throw cause;
    const isKilled = /\bKilled\b/.test(cause.message);
    const why = isKilled
      ? `it takes over ${CPU_SECONDS} s for a few thousand lines`
      : cause.message;
    throw new SkeinError('config-invalid', `grep -E fails with this pattern: ${why}`, { cause });
  }
}
