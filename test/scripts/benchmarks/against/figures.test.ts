import t from 'tap';
import { compareRounds, isTooNoisy } from '../../../../scripts/benchmarks/against/figures.ts';

t.test('bench: every figure that has not passed fails the comparison with a release', async (t) => {
  const rounds = [100, 400, 200].map((statusMs) => ({
    checkout: { writeRate: 800, readRate: 5000, statusMs, podMs: 400 },
    release: { writeRate: 1000, readRate: 4000, statusMs: 200 },
  }));
  const { text, failures } = compareRounds(rounds, '0.4.0');
  const lines = text.replace(/ +/g, ' ').split('\n');
  t.equal(
    lines[0],
    '| what | absolute, this checkout | absolute, 0.4.0 | pairs | cost | verdict |',
  );
  t.ok(
    lines.includes(
      '| gets, 16 clients | 5000 a second | 4000 a second | 3 | 0.80 x (0.80 to 0.80) | passed |',
    ),
  );
  t.equal(failures.length, lines.length - 3, 'all rows but that one');
  t.ok(failures.includes('WORSE: creates, 16 clients: 1.25 x (1.25 to 1.25)'));
  t.ok(failures.includes('TOO NOISY TO TELL: one call of `skein status`: 1.00 x (0.02 to 3.22)'));
  t.ok(failures.includes('NOT MEASURED: a pod, API call to Ready'), 'of one program only');
  t.ok(failures.includes('NOT MEASURED: CPU of an idle node'), 'of neither');
});

t.test('bench: a run without rounds fails for every figure', async (t) => {
  const { text, failures } = compareRounds([], '0.4.0');
  t.equal(failures.length, text.split('\n').length - 2);
  t.ok(failures.every((line) => line.startsWith('NOT MEASURED: ')));
});

t.test('bench: memory must be known more closely than a time to pass', async (t) => {
  const rounds = [157, 155, 151].map((value) => ({
    checkout: { idleMib: value, podMs: value },
    release: { idleMib: 139, podMs: 139 },
  }));
  t.strictSame(
    compareRounds(rounds, '0.4.0').failures.filter((line) => !line.startsWith('NOT MEASURED')),
    ['TOO NOISY TO TELL: resident memory of an idle node: 1.11 x (0.99 to 1.15)'],
  );
});

t.test('bench: only a noisy figure asks for more rounds', async (t) => {
  const roundsOf = (times: readonly number[]) =>
    times.map((podMs) => ({ checkout: { podMs }, release: { podMs: 400 } }));
  t.ok(isTooNoisy(roundsOf([200, 400, 800])));
  t.notOk(isTooNoisy(roundsOf([400, 401, 399])), 'passed, and the others are not measured');
  t.notOk(isTooNoisy(roundsOf([600, 601, 599])), 'worse');
});
