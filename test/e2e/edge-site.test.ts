/** docs/start/edge-site.md in a lab, with the commands read from the page. */

import { spawn } from 'node:child_process';
import t from 'tap';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import { outputOf } from '../../src/lab/cluster.ts';
import { cutTheLink } from './edge-site/split.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { httpGet } from './support/http.ts';
import { PageCommands } from './support/page-commands.ts';
import { CHECKOUT, SKEIN } from './support/program.ts';

const ROOT = new URL('../../', import.meta.url).pathname;
const name = 'edge-site';
const cluster = await TestCluster.start(t, { name, nodes: 2, witness: true });
const page = new PageCommands('start/edge-site.md');
const [api, service] = [cluster.spareAddress(0), cluster.spareAddress(1)];

/** Runs `sudo skein ...` on a host. The lab's witness has the data directory of a node. */
function onHost(host: string, [line = '']: readonly string[]): Promise<string> {
  const args = line.split(' ').slice(2);
  return cluster.onHost(host, ['env', `SKEIN_DATA_DIR=${DEFAULT_DATA_DIR}`, SKEIN, ...args]);
}

/** Runs lines in the checkout, for this test's lab. */
async function onMachine(lines: readonly string[]): Promise<string> {
  const script = lines
    .map((line) =>
      /^(skein lab (kill|start)|scripts\/up) /.test(line) ? `${line} --name ${name}` : line,
    )
    .map((line) => line.replace(/^skein /, `${CHECKOUT} `));
  const env = { ...process.env, KUBECONFIG: cluster.kubeconfig };
  const shell = spawn('sh', ['-ec', script.join('\n')], { cwd: ROOT, env });
  const { code, stdout, stderr } = await outputOf(shell, 180_000);
  if (code !== 0) throw new Error(`exit ${code}: ${script.join('; ')}: ${stderr}`);
  return stdout;
}

const CHECK = ['sudo skein status --check'];
const untilWell = (check = CHECK) =>
  waitFor('three voters and no fault on both machines', async () => {
    const reports = await Promise.all(cluster.hosts.map((host) => onHost(host, check)));
    return reports.every((text) => /^node1 +voter.*^witness +witness +yes/ms.test(text));
  });

await t.test('edge site: a witness joins, and the advice ends', { timeout: 0 }, async (t) => {
  const site = await cluster.witnessStatus();
  await onHost('witness', [`sudo skein witness leave ${site?.id}`]);
  await waitFor('the advice', async () => /no witness/.test(await onHost('node1', CHECK)));
  const token = (await onHost('node1', page.next())).trim();
  t.match(await onHost('witness', page.next({ token })), 'is a witness of cluster');
  await untilWell(page.next());
  t.notMatch(await onHost('node2', CHECK), 'no witness');
});

await t.test('edge site: the application answers at its address', { timeout: 0 }, async (t) => {
  const [up = ''] = page.next({ address: api, range: `${service}-${service}` });
  // The lab stands in for systemd.
  await cluster.stopHost('node1');
  await cluster.startHost('node1', up.replace('sudo skein up --service ', '').split(' '));
  await untilWell();
  // There is no registry, so a stand-in has the name of the page's image.
  for (const host of cluster.hosts)
    await cluster.runtimeOn(host).tagImage('nginx:latest', 'nginx:1.29');
  t.match(await onMachine(page.next()), service);
  await waitFor('its page', () => httpGet(cluster, 'witness', `http://${service}/`));
});

await t.test('edge site: addresses and fenced pods follow the leader in a cut', (t) =>
  cutTheLink(t, cluster, { addresses: [api, service], isRelayed: false, neighbour: 'witness' }),
);

await t.test('edge site: the demo is scaled while each host is off', { timeout: 0 }, async (t) => {
  const said = await onMachine(page.next());
  t.match(said, 'The cluster is up');
  t.notMatch(said, 'pulling the plug', 'a lab that exists is not disturbed');
  const lines = page.next();
  for (const [replicas, off, asked] of [
    [2, 'node1', 'node2'],
    [1, 'node2', 'node1'],
    [4, 'witness', 'node1'],
  ] as const) {
    const turn: Record<string, string> = { node1: off, node2: asked, '=2': `=${replicas}` };
    await untilWell();
    await onMachine(lines.map((line) => line.replace(/node\d|=2/g, (word) => turn[word] ?? word)));
    await untilWell();
    for (const host of cluster.hosts) {
      const demo = await cluster.get('deployment', 'demo', { host });
      t.match(demo, { spec: { replicas } }, `${host} has the write made without ${off}`);
    }
  }
});

// witness-chaos.test.ts and nat.test.ts start these two labs.
await t.test('edge site: only the chaos run and the lab behind NAT are left', async (t) => {
  const [chaos = ''] = page.next();
  t.match(
    await onMachine([`${chaos.replace('scripts/chaos', 'skein lab chaos')} --plan`]),
    'witness',
  );
  t.match(page.next().join('\n'), /--nat node2 --nat node3\n.*status --paths$/);
  t.strictSame(page.remaining, []);
});
