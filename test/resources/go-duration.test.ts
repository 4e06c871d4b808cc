/** Durations are read as Go's `time.ParseDuration` reads them. */

import t from 'tap';
import { goDurationMs } from '../../src/resources/common/go-duration.ts';

t.test('Go duration: zero alone needs no unit', async (t) => {
  for (const text of ['0', '+0', '-0', '0s']) t.equal(goDurationMs(text), 0, text);
  for (const text of ['5', '00', '0.0', '1h0']) t.match(goDurationMs(text), /missing unit/, text);
});

t.test('Go duration: a microsecond has three spellings', async (t) => {
  for (const unit of ['us', '\u00b5s', '\u03bcs']) t.equal(goDurationMs(`1000${unit}`), 1, unit);
});

t.test("Go duration: a property of JavaScript's objects is no unit", async (t) => {
  t.match(goDurationMs('1constructor'), /unknown unit/);
});
