/** Whole numbers of 64 bits in labels and annotations. */

import t from 'tap';
import { compareInt64, nextCount, parseInt64 } from '../../src/resources/common/int64.ts';
import { matchesSelector, parseLabelSelector } from '../../src/resources/common/labels.ts';

const HUGE = '3546343826724305832';

t.test('int64: texts are parsed as Go does', async (t) => {
  const table: readonly [string | undefined, bigint | undefined][] = [
    [HUGE, 3546343826724305832n],
    ['-5', -5n],
    ['+5', 5n],
    ['007', 7n],
    ['9223372036854775807', 9223372036854775807n],
    ['9223372036854775808', undefined],
    ['', undefined],
    ['1e3', undefined],
    ['0x10', undefined],
    [' 1', undefined],
    [undefined, undefined],
  ];
  for (const [text, value] of table) t.equal(parseInt64(text), value, String(text));
  t.same([3n, 1n, 2n].sort(compareInt64), [1n, 2n, 3n]);
});

t.test('int64: labels that differ in the last digit are distinct', async (t) => {
  const selects = (text: string) => {
    const parsed = parseLabelSelector(text);
    if (parsed.kind === 'invalid') throw new Error(parsed.message);
    return matchesSelector(parsed.selector, { serial: HUGE });
  };
  t.ok(selects('serial>3546343826724305831'));
  t.notOk(selects(`serial>${HUGE}`));
  t.ok(selects('serial<3546343826724305833'));
  t.notOk(selects(`serial<${HUGE}`));
});

t.test('int64: a count goes up, however large it is', async (t) => {
  t.equal(nextCount(0), 1);
  t.equal(nextCount(2 ** 53 - 1), 2 ** 53);
  for (const huge of [2 ** 53, 2 ** 60 + 2 ** 20, 2 ** 62, BigInt(HUGE)]) {
    t.equal(String(nextCount(huge)), String(BigInt(String(huge)) + 1n));
  }
  t.equal(nextCount(2n ** 63n - 1n), 2n ** 63n - 1n, 'but not beyond 64 bits');
});
