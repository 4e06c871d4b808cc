/** `skein why` and `skein status` on a machine without a node, through the real kubectl. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import t from 'tap';
import { parse } from 'yaml';
import { createLocalClient } from '../../src/client/local-client.ts';
import type { Answers } from '../../src/diagnostics/types.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { allKinds } from '../../src/resources/registry.ts';
import { startServer } from '../api/http/harness.ts';
import { FakeMember } from '../diagnostics/overview/support.ts';
import { testdir } from '../support/testdir.ts';
import { until } from '../support/until.ts';

const MAIN = `${import.meta.dirname}/../../src/cli/main.ts`;

const api = await startServer(t, { diagnostics: { answers: async () => answers } });
const client = createLocalClient(
  { ...api, kinds: allKinds, clock: systemClock, random: seededRandom(1), logger: silentLogger },
  { user: 'admin', groups: ['system:masters'] },
);
t.teardown(() => client.stop());
const member = new FakeMember();
const answers: Answers = member.answers(client, api.store);
const [, KUBECONFIG = ''] = api.kubectlBase;

function skein(words: readonly string[], more: NodeJS.ProcessEnv = { KUBECONFIG }) {
  const env = { ...api.kubectlEnv, SKEIN_DATA_DIR: '/nowhere', ...more };
  return new Promise<{ code: unknown; text: string }>((resolve) => {
    execFile(process.execPath, [MAIN, ...words], { env }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, text: out + err }),
    );
  });
}

await t.test("cli: why asks through KUBECONFIG, in the context's namespace", async (t) => {
  t.match(await skein(['why']), { code: 0, text: /^No problems found\.\n/ });
  await api.createNamespace('shop');
  const spec = { nodeName: 'gone', containers: [{ name: 'c', image: 'i' }] };
  await api.create('/api/v1/namespaces/shop/pods', { metadata: { name: 'web' }, spec });
  t.same(await skein(['why', 'po', 'web']), {
    code: 1,
    text: 'skein: there is no Pod "web" in the namespace "default"\n',
  });
  await api.kubectl(['config', 'set-context', '--current', '--namespace=shop']);
  t.match(await skein(['why', 'po/web']), {
    code: 1,
    text: /^Pod shop\/web is bound to node gone/,
  });
  t.match(await skein(['why', ...api.kubectlBase, 'connection', 'web', '192.0.2.1:80'], {}), {
    code: 1,
    text: /^refused: pod shop\/web has no IP/,
  });
});

await t.test('cli: what-if asks through KUBECONFIG', async (t) => {
  t.match(await skein(['what-if']), { code: 0, text: /^\s*$/ });
  t.match(await skein(['what-if', 'x']), { code: 1, text: /there is no machine "x"/ });
});

await t.test('cli: a broken pod fails --check once a Service depends on it', async (t) => {
  t.match(await skein(['status', '--check']), { code: 0 });
  await api.kubectl(['label', 'pod/web', 'app=web']);
  await api.kubectl(['expose', 'pod/web', '--port=80']);
  await until(async () => (await skein(['why'])).text.includes('Affects Service shop/web'));
  t.match(await skein(['status', '--check']), {
    code: 1,
    text: /\nWARN +cluster: Service shop\/web fails \(\w+\); see/,
  });
  t.match(await skein(['status']), { code: 0 });
});

await t.test('cli: that outage also fails --check for who may read only nodes', async (t) => {
  await api.kubectl(['create', 'clusterrole', 'fitter', '--verb=get,list', '--resource=nodes']);
  await api.kubectl([
    'create',
    'clusterrolebinding',
    'fitter',
    '--clusterrole=fitter',
    '--user=fitter',
  ]);
  const config = parse(await readFile(KUBECONFIG, 'utf8'));
  config.users[0].user.as = 'fitter';
  const file = `${testdir(t, { fitter: JSON.stringify(config) })}/fitter`;
  t.match(await skein(['status', '--check'], { KUBECONFIG: file }), {
    code: 1,
    text: /\nWARN +cluster: 1 outage is hidden from your user; see/,
  });
  t.match(await skein(['why'], { KUBECONFIG: file }), {
    text: /^No problems found among the objects that you may get/,
  });
  t.match(await skein(['what-if'], { KUBECONFIG: file }), {
    text: /^This covers the workloads that you may get/,
  });
});

await t.test(
  'cli: status asks through a kubeconfig; a lost voter fails only --check',
  async (t) => {
    member.lost = ['c'];
    const last = /\nWARN +cluster: voter c is not connected .*\n$/;
    t.match(await skein(['status']), { code: 0, text: last });
    t.match(await skein(['status', '--check', ...api.kubectlBase], {}), { code: 1, text: last });
  },
);

await t.test('cli: a stopped node is an error, also beside a kubeconfig', async (t) => {
  const env = { KUBECONFIG, SKEIN_DATA_DIR: testdir(t, { 'node.json': '{}' }) };
  t.match(await skein(['why'], env), { code: 1, text: /no Skein process answers/ });
  t.match(await skein(['status'], env), { code: 3 });
});

await t.test('cli: a kubeconfig that cannot be used is an error with the remedy', async (t) => {
  t.match(await skein(['status', '--context', 'none']), {
    code: 3,
    text: /^skein: kubectl failed: .*none.*; run this as root on a node/,
  });
  t.match(await skein(['why', '--context', 'any', '--data-dir', '/nowhere']), {
    code: 1,
    text: /give only one of them/,
  });
});
