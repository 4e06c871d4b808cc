/**
 * Every string field of the samples of all kinds, filled with long texts on which patterns
 * backtrack: a validator with quadratic time takes seconds for one of them.
 */

import t from 'tap';
import { admit } from '../../resources/support.ts';
import { measureTurns } from '../../support/longest-turn.ts';
import { changed } from '../upstream/changes.ts';
import { samples } from '../upstream/tables.ts';
import { stallLimitMs } from './stalls.ts';

const LENGTH = 40_000;
const TEXTS = [
  '1'.repeat(LENGTH),
  ...['0', 'a', 'a.', '/', '1,'].map((part) => `${part.repeat(LENGTH / part.length)}!`),
  `a${' '.repeat(LENGTH)}!`,
  '1e99999999',
];

function* stringPointers(value: unknown, pointer: string): Generator<string> {
  if (typeof value === 'string') yield pointer;
  if (typeof value !== 'object' || value === null) return;
  for (const [key, inner] of Object.entries(value)) {
    yield* stringPointers(inner, `${pointer}/${key.replaceAll('/', '~1')}`);
  }
}

t.setTimeout(300_000);

t.test('largest inputs: long texts in every string field', async (t) => {
  const tried = new Set(['/kind', '/apiVersion']);
  let worst = { longestMs: 0, what: '' };
  for (const sample of samples()) {
    for (const pointer of stringPointers(sample, '')) {
      // Kinds share metadata and pod templates.
      const field = pointer.replaceAll(/\/\d+/g, '').split('/').slice(-2).join('/');
      if (tried.has(field)) continue;
      tried.add(field);
      for (const value of TEXTS) {
        const object = changed(sample, { pointer, value });
        const { longestMs } = await measureTurns(async () => admit(object));
        if (longestMs > worst.longestMs) worst = { longestMs, what: `${sample.kind}${pointer}` };
      }
    }
  }
  t.ok(tried.size > 200, `${tried.size} fields`);
  t.ok(worst.longestMs < stallLimitMs(), `${worst.what}: ${worst.longestMs.toFixed(0)} ms`);
});
