/** `skein logs`, with the real kubectl. */

import { spawn } from 'node:child_process';
import t from 'tap';
import { outputOf } from '../../../src/lab/cluster.ts';
import { startServer } from '../../api/http/harness.ts';
import type { Written } from './log-files.ts';
import { LogCluster } from './support.ts';

const MAIN = new URL('../../../src/cli/main.ts', import.meta.url).pathname;
const AT_MS = Date.UTC(2100, 0, 31, 3);

t.setTimeout(300_000);
const cluster = await LogCluster.start(t);
const node = await cluster.addNode('a');
await node.ran({ pod: 'p', files: [[[AT_MS, '\tat \u001b]0;x\u0007\u009b1m']]] });

function logs(line: string, server = cluster.server) {
  const script = `"$0" "$1" logs ${server.kubectlBase.join(' ')} ${line}`;
  const env = { ...server.kubectlEnv, TZ: 'Europe/Berlin' };
  const child = spawn('bash', ['--norc', '-o', 'pipefail', '-c', script, process.execPath, MAIN], {
    env,
  });
  return outputOf(child, 60_000);
}

await t.test('skein logs: escapes are harmless, and a time without a zone is local', async (t) => {
  t.strictSame(await logs("jobs.batch x -n shop --since '2100-01-31 04:00' --until 2100-02-01"), {
    code: 0,
    stdout: '2100-01-31T03:00:00.000Z p/app \tat \\u001b]0;x\\u0007\\u009b1m\n',
    stderr: '',
  });
  const { stdout } = await logs('p -n shop -o json');
  t.notMatch(stdout.replaceAll('\n', ''), /\p{Cc}/u);
  t.match(JSON.parse(`[${stdout.trim().replace('\n', ',')}]`), [
    { type: 'line', pod: 'p', node: 'a', text: '\u009b1m' },
    { type: 'end', isComplete: true },
  ]);
});

await t.test('skein logs: it says why it prints nothing', async (t) => {
  t.match(await logs('p -n shop --grep zzz'), { code: 0, stderr: 'No line matches' });
  t.match(await logs('p -n shop -c db'), { code: 1, stderr: 'the container db of pod/p' });
  t.match(await logs("p -n shop --grep '('"), { code: 1, stderr: /^skein: grep -E fails.*\(\n$/ });
  t.match(await logs('web -n shop'), { code: 1, stderr: 'as in deployment/web' });
  t.match(await logs('svc/p'), { code: 1, stderr: '--selector finds' });
  t.match(await logs('p --since 2100-02-30'), { code: 1, stderr: 'Expected a duration' });
  t.match(await logs('p -n shop', await startServer(t)), { code: 1, stderr: 'needs Skein 0.5.0' });
});

await t.test('skein logs: it drops no pattern, and names a missing kubeconfig', async (t) => {
  t.match(await logs('p -n shop --grep a --grep b'), { code: 1, stderr: "--grep 'a|b'" });
  t.match(await logs('p --kubeconfig /nope'), { code: 1, stderr: '/nope does not exist' });
});

await t.test(
  'skein logs: it takes times as date, journalctl and skein why print them',
  async (t) => {
    const line = "p -n shop --since 2100-01-31T05:00:00+0200 --until '2100-01-31 03:01 UTC'";
    t.match(await logs(line), { code: 0, stdout: /^2100-01-31T03:00/ });
  },
);

await t.test('skein logs: it ends quietly with its reader', async (t) => {
  const lines = Array.from({ length: 2_000 }, (): Written => [AT_MS, 'x'.repeat(1_000)]);
  await node.run({ pod: 'long', files: [lines] });
  t.strictSame(await logs('long -n shop | head -c 4'), { code: 0, stdout: '2100', stderr: '' });
});
