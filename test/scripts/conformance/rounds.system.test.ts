/** Several starts of Ginkgo in one run, with a script in place of Ginkgo. */

import { readFile, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { runRounds } from '../../../scripts/lib/conformance/ginkgo.ts';
import { testdir } from '../../support/testdir.ts';
import { ginkgoReport } from './ginkgo-report.ts';

/** Notes its arguments, and writes no report. The test prepares the reports. */
const GINKGO = '#!/bin/sh\necho "$@" >> "$(dirname "$0")/arguments"\n';

/** Runs the rounds `a` and `b`. Each round in `reporting` reports one spec with the round's name. */
async function runTwoRounds(t: Test, reporting: readonly string[]) {
  const directory = testdir(t);
  const ginkgo = `${directory}/ginkgo`;
  await writeFile(ginkgo, GINKGO, { mode: 0o755 });
  for (const text of reporting) {
    await writeFile(`${directory}/${text}.json`, ginkgoReport([{ text }]));
  }
  const run = {
    programs: { ginkgo, suite: 'e2e.test', kubectl: 'kubectl' },
    directory,
    kubeconfig: '/dev/null',
    suiteFlags: ['--shared'],
    signal: new AbortController().signal,
  };
  const rounds = ['a', 'b'].map((name) => ({ name, ginkgoFlags: [], suiteFlags: [`--${name}`] }));
  const { results, problems } = await runRounds(run, rounds, () => {});
  const started = await readFile(`${directory}/arguments`, 'utf8');
  return { specs: results.map(({ name }) => name), problems, started };
}

t.test('conformance: the reports of the rounds are joined', async (t) => {
  const { specs, problems, started } = await runTwoRounds(t, ['a', 'b']);
  t.same(specs, ['[sig-apps] Job a', '[sig-apps] Job b']);
  t.same(problems, []);
  t.match(started, /^.* --shared --a\n.* --shared --b\n$/);
});

t.test('conformance: a later round without a report keeps the earlier results', async (t) => {
  const { specs, problems } = await runTwoRounds(t, ['a']);
  t.same(specs, ['[sig-apps] Job a']);
  t.match(problems, [/^ginkgo wrote no report; see .*b\.log$/]);
});

t.test('conformance: a first round without a report ends the run', async (t) => {
  await t.rejects(runTwoRounds(t, ['b']), /ginkgo wrote no report/);
});
