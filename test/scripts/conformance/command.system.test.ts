/** `scripts/conformance` as a program, with a script in place of Ginkgo. No lab is started. */

import { spawn } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { outputOf } from '../../../src/lab/cluster.ts';
import { testdir } from '../../support/testdir.ts';
import { ginkgoReport } from './ginkgo-report.ts';

const COMMAND = new URL('../../../scripts/conformance', import.meta.url).pathname;
const DEADLINE_MS = 120_000;

/** Notes what it can see, and copies the prepared report to where it is asked for. */
const GINKGO = `#!/bin/sh
here=$(dirname "$0")
{ ip -o link show | cut -d' ' -f2; ip route show; echo "$KUBECONFIG"; } > "$here/seen"
for flag; do
  case $flag in
    --output-dir=*) directory=\${flag#*=} ;;
    --json-report=*) name=\${flag#*=} ;;
  esac
done
cp "$here/report" "$directory/$name"
`;

async function list(t: Test, programs: readonly string[], report: string) {
  const folder = testdir(t);
  for (const name of programs) await writeFile(`${folder}/${name}`, GINKGO, { mode: 0o755 });
  await writeFile(`${folder}/report`, report);
  const env = { ...process.env, TMPDIR: folder, KUBECONFIG: `${folder}/of-the-user` };
  const child = spawn(COMMAND, [`${folder}/e2e.test`, '--list'], { env });
  return { folder, ...(await outputOf(child, DEADLINE_MS)) };
}

const PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl'];
t.setTimeout(0);

t.test('conformance: the suite has no route out, and not the kubeconfig of the user', async (t) => {
  const report = ginkgoReport([{ text: 'b' }, { text: 'a' }, { text: 'c', state: 'skipped' }]);
  const { folder, code, stdout } = await list(t, PROGRAMS, report);
  t.strictSame({ code, stdout }, { code: 0, stdout: '[sig-apps] Job a\n[sig-apps] Job b\n' });
  // Some kernels put the fallback device of a tunnel, such as sit0@NONE, into every namespace.
  const seen = (await readFile(`${folder}/seen`, 'utf8')).replace(/^.*@NONE:\n/gm, '');
  t.equal(seen, 'lo:\n/dev/null\n');
});

t.test('conformance: a missing program or an empty choice gives exit code 2', async (t) => {
  await t.test('no ginkgo', async (t) => {
    const output = await list(t, ['e2e.test', 'kubectl'], '');
    t.match(output, { code: 2, stderr: /ginkgo is no program; put e2e.test, ginkgo and kubectl/ });
  });
  await t.test('no spec', async (t) => {
    const output = await list(t, PROGRAMS, ginkgoReport([{ text: 'a', state: 'skipped' }]));
    t.match(output, { code: 2, stderr: /no spec matches/ });
  });
});
