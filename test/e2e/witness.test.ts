/** A witness as its user meets it: two machines behind one NAT router, and a witness outside. */

import { readdir, readFile } from 'node:fs/promises';
import t from 'tap';
import type { SiteReport, WitnessReport } from '../../src/control/witness-types.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const AT_WITNESS = '--data-dir=/var/lib/skein';
const MARKER = 'a-text-that-no-witness-may-read';

const cluster = await TestCluster.start(t, {
  name: 'e2e-witness',
  nodes: 2,
  witness: true,
  images: false,
  nats: [{ hosts: ['node1', 'node2'] }],
});
const skein = (host: string, ...args: string[]) => cluster.tryOnHost(host, [SKEIN, ...args]);
const sites = async (): Promise<readonly SiteReport[]> => {
  const { stdout } = await skein('witness', 'witness', 'list', '-o', 'json', AT_WITNESS);
  return (JSON.parse(stdout) as WitnessReport).sites;
};
const write = (host: string, name: string) =>
  waitFor(`a write through ${host}`, async () => {
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data: { a: MARKER } };
    return cluster.apply(JSON.stringify(body), { host });
  });
const votes = () =>
  waitFor('the witness to vote', async () => {
    const reports = await Promise.all(cluster.hosts.map((host) => cluster.report(host)));
    return reports.every(({ witnesses }) => witnesses?.[0]?.voter && witnesses[0].connected);
  });

t.test('witness: it runs without root, is no node, and stores nothing readable', async (t) => {
  t.match(await readFile(`/proc/${await cluster.pid('witness')}/status`, 'utf8'), /^Uid:\t65534/m);
  t.equal(await cluster.kubectl(['get', 'nodes', '-o', 'name']), 'node/node1\nnode/node2\n');
  // Without the other machine the write needs the witness' disk.
  await cluster.kill('node1', true);
  await write('node2', 'alone');
  const root = `${cluster.directory('witness')}/root/var/lib/skein`;
  const entries = await readdir(root, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  t.ok(files.some(({ parentPath }) => parentPath.endsWith('/wal')));
  for (const { parentPath, name } of files) {
    const text = await readFile(`${parentPath}/${name}`, 'latin1');
    t.notOk(
      [MARKER, 'node2', 'PRIVATE KEY'].find((secret) => text.includes(secret)),
      name,
    );
  }
});

t.test('witness: a machine that is behind takes over with what only the witness has', async (t) => {
  await cluster.kill('node2', true);
  await cluster.startHost('node1');
  await write('node1', 'behind');
  t.match(await cluster.get('configmap', 'alone', { host: 'node1' }), { data: { a: MARKER } });
  await cluster.startHost('node2');
  await votes();
});

t.test('witness: tokens and flags of nodes are refused, and leave nothing', async (t) => {
  const token = (await skein('node1', 'token', 'create', '--role=witness')).stdout.trim();
  const asNode = await skein('witness', 'join', '--witness', token, '--api-port=1', AT_WITNESS);
  t.match(asNode, { code: 1, stderr: /--api-port: a witness has no such setting/ });
  t.match(await skein('witness', 'status', AT_WITNESS), { stderr: /this is a witness/ });
  t.match(await skein('node1', 'witness', 'add', 'a b', 'c'), { code: 1, stderr: /no peer id/ });
  t.equal((await sites()).length, 1);
});

t.test('witness: its loss is a fault in status, and writes go on', async (t) => {
  await cluster.stopHost('witness');
  await write('node1', 'without');
  await waitFor('status to name it', async () => {
    const { code, stdout } = await skein('node1', 'status', '--check');
    return code === 1 && /witness witness is not connected \(one more failure/.test(stdout);
  });
  t.match((await skein('node1', 'doctor')).stdout, /witness witness is not connected/);
  t.match((await skein('node1', 'why')).stdout, /node1 cannot reach the witness witness/);
  await cluster.startHost('witness');
  await votes();
  t.match(await sites(), [{ state: 'running', voter: true, connected: 2, replicas: 2 }]);
});

t.test('witness: it leaves, and joins again when a node dials it', async (t) => {
  const [site] = await sites();
  t.match(await skein('witness', 'witness', 'leave', `${site?.id}`, AT_WITNESS), { code: 0 });
  t.strictSame(await sites(), []);
  await waitFor('its record to go', async () => !(await cluster.report('node1')).witnesses);
  const token = (await skein('node2', 'token', 'create', '--role=witness')).stdout.trim();
  const joining = skein('witness', 'join', '--witness', token, '--node-name=cloud', AT_WITNESS);
  const { peer, port } = await waitFor('the join to wait', async () =>
    (await sites()).find(({ state }) => state === 'waiting'),
  );
  const address = `${cluster.address('witness')}:${port}`;
  t.match(await skein('node2', 'witness', 'add', address, `${peer}`), { code: 0 });
  const { code, stdout } = await joining;
  t.equal(code, 0);
  t.match(stdout, new RegExp(`skein witness add \\S+ ${peer}[^]*cloud is a witness of cluster`));
  await votes();
});

t.test(
  'witness: skein recover is refused while it answers, and then goes on without it',
  async (t) => {
    await cluster.kill('node2', true);
    await cluster.stopHost('node1');
    const needless = await skein('node1', 'recover', '--yes');
    t.match(needless, { code: 1, stderr: /cloud answered: with this node that is a majority/ });
    await cluster.stopHost('witness');
    const recovered = await skein('node1', 'recover', '--yes');
    t.equal(recovered.code, 0, recovered.stderr);
    await cluster.startHost('node1');
    await write('node1', 'recovered');
    t.notOk((await cluster.report('node1')).witnesses);
  },
);
