/** A unified diff of two texts. */

import { Chunk } from '@codemirror/merge';
import { Text } from '@codemirror/state';

type Line = { readonly type: 'same' | 'removed' | 'added' | 'skipped'; readonly text: string };

const CONTEXT_LINES = 4;
/** The diff's scan limit. Beyond it, the diff gets coarser instead of slower. */
const SCAN_MAX = 5000;

/** The changed lines with some around them; none if the texts are equal. Both end in a newline. */
export function diffLines(before: string, after: string): Line[] {
  const [a, b] = [Text.of(before.split('\n')), Text.of(after.split('\n'))];
  const lines: Line[][] = [];
  let done = 0;
  for (const { fromA, toA, fromB, toB } of Chunk.build(a, b, { scanLimit: SCAN_MAX })) {
    lines.push(
      context(before.slice(done, fromA), lines.length === 0 ? 0 : CONTEXT_LINES, CONTEXT_LINES),
      linesOf(before.slice(fromA, toA), 'removed'),
      linesOf(after.slice(fromB, toB), 'added'),
    );
    done = toA;
  }
  return lines.length === 0 ? [] : [...lines, context(before.slice(done), CONTEXT_LINES, 0)].flat();
}

function linesOf(part: string, type: Line['type']): Line[] {
  const texts = part === '' ? [] : part.replace(/\n$/, '').split('\n');
  return texts.map((text) => ({ type, text }));
}

function context(part: string, head: number, tail: number): Line[] {
  const lines = linesOf(part, 'same');
  const skipped = lines.length - head - tail;
  if (skipped > 1) lines.splice(head, skipped, { type: 'skipped', text: `${skipped} equal lines` });
  return lines;
}
