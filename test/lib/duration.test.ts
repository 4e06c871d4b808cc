import fc from 'fast-check';
import t from 'tap';
import { parseAge } from '../../src/console/ui/duration.ts';
import { goDurationMs, parseDurationMs, parseDurationNanos } from '../../src/lib/duration.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const SYNTAXES = ['go', 'any', 'openapi'] as const;
const NO = undefined;

t.test("duration: Go's syntax has the same value in every syntax", async (t) => {
  for (const [text, nanos] of [
    ['0', 0n],
    ['+0', 0n],
    ['-0', 0n],
    ['-0s', 0n],
    ['.5s', 500_000_000n],
    ['5.s', 5_000_000_000n],
    ['+1m.5s', 60_500_000_000n],
    ['-1.5h', -5_400_000_000_000n],
    ['1s1h1s', 3_602_000_000_000n],
    ['1.001s', 1_001_000_000n],
    ['3ms2us1ns', 3_002_001n],
    ['1\u00b5s1\u03bcs', 2_000n],
    ['1.9ns', 1n],
    ['2562047h47m16.854775807s', 2n ** 63n - 1n],
    [`${'0'.repeat(100)}7.${'3'.repeat(100)}s`, 7_333_333_333n],
  ] as const) {
    for (const syntax of SYNTAXES) t.equal(parseDurationNanos(text, syntax), nanos, text);
  }
});

t.test('duration: each syntax has its own rule for other texts', async (t) => {
  for (const [text, any, openapi] of [
    ['7d', 7 * DAY, 7 * DAY],
    ['1w2d3h', 9 * DAY + 3 * HOUR, 9 * DAY + 3 * HOUR],
    ['2 days 1 hour', 49 * HOUR, 49 * HOUR],
    ['1h 30min', 1.5 * HOUR, 1.5 * HOUR],
    ['1y', 365 * DAY, NO],
    // Kubernetes skips what it does not understand in a value of the format `duration`.
    ['1.5d', 36 * HOUR, 5 * DAY],
    ['-2d', -2 * DAY, 2 * DAY],
    ['PT1H', NO, HOUR],
    ['1h30', NO, HOUR],
    ['1M', NO, 60_000],
    [' 1s', NO, 1000],
    ['1s ', NO, 1000],
    ['1s-1s', NO, 2000],
    ['1 month', NO, NO],
    ['5', NO, NO],
    ['.s', NO, NO],
    ['-', NO, NO],
    ['', NO, NO],
  ] as const) {
    const values = SYNTAXES.map((syntax) => parseDurationMs(text, syntax));
    t.strictSame(values, [NO, any, openapi], text);
  }
});

t.test('duration: errors are worded as Go words them', async (t) => {
  for (const text of ['5', '00', '0.0', '1h0', '1.2.3s'])
    t.equal(goDurationMs(text), `time: missing unit in duration "${text}"`);
  for (const text of ['', 's', '.s', '--1s', ' 1s'])
    t.equal(goDurationMs(text), `time: invalid duration "${text}"`);
  for (const unit of ['d', ' s', 'constructor'])
    t.equal(goDurationMs(`1${unit}`), `time: unknown unit "${unit}" in duration "1${unit}"`);
});

t.test('duration: whole milliseconds stay whole', async (t) => {
  t.equal(parseDurationMs('1.1h'), 3_960_000);
  t.equal(parseDurationMs('999999d1ms'), 999_999 * DAY + 1);
  t.equal(goDurationMs('-1500us'), -1.5);
});

// With a quadratic algorithm, each of these texts would outlast the test's timeout.
t.test('duration: megabytes of hostile text are refused', async (t) => {
  const long = (text: string) => text.repeat(3_000_000);
  const texts = [
    long('9'),
    `${long('9')}s`,
    long('.'),
    `1${long(' ')}!`,
    `1.${long('1')}x`,
    long('1s'),
  ];
  for (const syntax of SYNTAXES) {
    t.strictSame(
      texts.map((text) => parseDurationMs(text, syntax)),
      texts.map(() => undefined),
      syntax,
    );
  }
});

t.test('duration: the console reads an age as this parser does', async (t) => {
  const ages = fc.stringMatching(/^(\d{1,4}[ydhms]){1,3}$/);
  t.equal(
    fc.check(fc.property(ages, (age) => parseAge(age) === parseDurationMs(age))).failed,
    false,
  );
});
