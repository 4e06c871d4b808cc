import t from 'tap';
import { parseReport } from '../../../scripts/lib/conformance/report.ts';
import { verdictOf } from '../../../scripts/lib/conformance/verdict.ts';
import { ginkgoReport, type Node } from './ginkgo-report.ts';

const KNOWN = [{ specs: /Job differs/, reason: 'on purpose' }];
const AS_KNOWN: readonly Node[] = [
  { text: '', type: 'SynchronizedBeforeSuite' },
  { text: 'runs', labels: ['Conformance'] },
  { text: 'retries', sig: 'sig-node' },
  { text: 'differs', state: 'failed', message: 'expected 1' },
  { text: 'needs a cloud', state: 'skipped', message: 'only on a provider' },
  { text: 'was not chosen', state: 'skipped' },
];

/** The verdict on a run for which `count` specs were chosen. */
function judge(nodes: readonly Node[], count: number, reasons: string[] | null = null) {
  const chosen = Array.from({ length: count }, (_, index) => `spec ${index}`);
  return verdictOf(chosen, parseReport(ginkgoReport(nodes, reasons)), KNOWN);
}

t.test('conformance: a known difference counts as a failure, and a skip as nothing', async (t) => {
  t.strictSame(judge(AS_KNOWN, 4), {
    isAsKnown: true,
    text: [
      '| SIG      | Conformance | Further | Skipped themselves |',
      '| -------- | ----------- | ------- | ------------------ |',
      '| sig-apps | 1 of 1      | 0 of 1  | 1                  |',
      '| sig-node | 0 of 0      | 1 of 1  | 0                  |',
      '| all      | 1 of 1      | 1 of 2  | 1                  |',
      '',
      'known (1): on purpose',
      '',
      '2 passed, 1 failed',
    ].join('\n'),
  });
});

t.test('conformance: every other end of a spec is a surprise', async (t) => {
  for (const state of ['failed', 'panicked', 'timedout', 'interrupted', 'aborted']) {
    const verdict = judge([...AS_KNOWN, { text: 'ends', state, message: ' why\nstack' }], 5);
    t.equal(verdict.isAsKnown, false, state);
    t.match(verdict.text, 'FAILED [sig-apps] Job ends\n  why\n\n2 passed, 2 failed', state);
  }
});

t.test('conformance: a conformance spec that skips itself has failed', async (t) => {
  const spec = { text: 'gives up', labels: ['Conformance'], state: 'skipped', message: 'one node' };
  const { isAsKnown, text } = judge([...AS_KNOWN, spec], 5);
  t.equal(isAsKnown, false);
  t.match(text, '| all      | 1 of 2 ');
  t.match(text, 'FAILED [sig-apps] Job gives up\n  one node');
});

t.test('conformance: a known difference that passes must leave the list', async (t) => {
  t.match(judge([...AS_KNOWN, { text: 'differs no more' }], 5), {
    isAsKnown: false,
    text: 'PASSED, but is a known difference: [sig-apps] Job differs no more',
  });
});

t.test('conformance: a run that did not start every chosen spec fails', async (t) => {
  t.match(judge(AS_KNOWN, 5), { isAsKnown: false, text: 'NOT RUN: 1 of the 5 chosen specs' });
});

t.test('conformance: a failure outside the specs fails the run', async (t) => {
  const hook = { text: '', type: 'SynchronizedAfterSuite', state: 'failed', message: 'no nodes' };
  t.match(judge([...AS_KNOWN, hook], 4), {
    isAsKnown: false,
    text: 'THE RUN FAILED: SynchronizedAfterSuite: no nodes',
  });
  t.match(judge(AS_KNOWN, 4, ['Interrupted by User']), {
    isAsKnown: false,
    text: 'THE RUN FAILED: Interrupted by User',
  });
});

t.test('conformance: a check after the suite decides the spec that turned it on', async (t) => {
  const check = { text: 'Job', type: 'ReportAfterSuite', state: 'failed', message: 'no metric' };
  t.match(judge([{ text: 'differs' }, check], 1), { isAsKnown: true, text: '0 passed, 1 failed' });
  t.match(judge([{ text: 'turns on a check' }, check], 1), {
    isAsKnown: false,
    text: 'FAILED [sig-apps] Job turns on a check\n  no metric\n\n0 passed, 1 failed',
  });
  t.match(judge([{ text: 'runs' }, { ...check, text: 'Logs' }], 1), {
    isAsKnown: false,
    text: 'THE RUN FAILED: ReportAfterSuite: no metric\n\n1 passed, 0 failed',
  });
});
