/** Two machines without a witness: what they are told, and each of them lost and recovered from. */

import t from 'tap';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, { name: 'two-machines', nodes: 2 });

const skein = (host: string, ...args: string[]) => cluster.tryOnHost(host, [SKEIN, ...args]);
const kubectl = (host: string, line: string) => cluster.kubectl(line.split(' '), { host });

async function succeeds(host: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await skein(host, ...args);
  if (code !== 0) throw new Error(`skein ${args.join(' ')}: exit ${code}: ${stderr}${stdout}`);
  t.comment(`${host}# skein ${args.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

async function recover(host: string): Promise<void> {
  await cluster.stopHost(host);
  await succeeds(host, 'recover', '--yes');
  await cluster.startHost(host);
}

const isReadyLearner = (host: string) =>
  waitFor(`${host} to be a Ready learner`, async () => {
    const status = await cluster.status(host);
    const own = status?.members.find(({ node }) => node === host);
    return status?.quorum && own?.role === 'learner' && own.ready === 'True';
  });

const finding = (host: string, name: string) =>
  waitFor(`the check ${name} on ${host}`, async () =>
    (await cluster.status(host))?.health.find(({ check }) => check === name),
  );

const eventOf = (reason: string) =>
  waitFor(`the event ${reason}`, async () => {
    const line = `get events --field-selector=reason=${reason} -o jsonpath={..message}`;
    return (await kubectl('node1', line)) || undefined;
  });

const WEB = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "k8s-demo:latest", imagePullPolicy: IfNotPresent}]
`;

t.test('two machines are advised to add a witness, and no command fails for it', async (t) => {
  t.setTimeout(0);
  await isReadyLearner('node2');
  const advice = /no witness: if node1 fails.*--role witness.*skein join --witness <token>/s;
  t.match(await succeeds('node2', 'status', '--check'), advice);
  t.match(await succeeds('node2', 'doctor'), advice);
  t.match(await kubectl('node2', 'get --raw /skein/v1/overview'), advice);
});

t.test('the voter that worked on while cut off returns, and its writes are kept', async (t) => {
  t.setTimeout(0);
  await cluster.apply(WEB);
  await kubectl('node1', 'rollout status daemonset/web --timeout=50s');
  for (const name of ['edited', 'deleted']) await kubectl('node1', `create configmap ${name}`);
  await cluster.settled();
  const containers = await cluster.containers('node1');
  await cluster.cut('node1', 'node2');
  await kubectl('node1', 'create secret generic alone --from-literal=word=hunter2');
  await kubectl('node1', 'label configmap edited by=node1');
  await kubectl('node1', 'delete configmap deleted');
  await recover('node2');
  await kubectl('node2', 'create configmap recovered');
  await cluster.heal();

  await isReadyLearner('node1');
  t.match((await finding('node2', 'lost-writes')).detail, /^node1 has returned with 3 writes/);
  t.match(await eventOf('LostWrites'), /secrets default\/alone created/);
  t.strictSame(await cluster.containers('node1'), containers, 'its containers went on');
  t.match(await kubectl('node1', 'get configmaps -o name'), /deleted.*recovered/s);
  t.equal((await skein('node2', 'status', '--check')).code, 1);

  const table = await succeeds('node1', 'lost-writes');
  t.match(table, /edited +changed.*alone +created.*deleted +deleted/s);
  const word = Buffer.from('hunter2').toString('base64');
  t.notMatch(await cluster.onHost('node1', ['cat', table.split('\n')[0] ?? '']), word);
  t.notMatch(await succeeds('node1', 'lost-writes', '-o', 'yaml'), word);
  await cluster.apply(await succeeds('node1', 'lost-writes', '-o', 'yaml', '--show-secrets'));
  t.equal(await kubectl('node2', 'get secret alone -o jsonpath={.data.word}'), word);
  t.match(await kubectl('node2', 'get configmaps -l by=node1 -o name'), /edited/);
  await succeeds('node2', 'lost-writes', '--dismiss');
  t.notMatch(await succeeds('node2', 'status'), /lost-writes/);
});

t.test('the learner returns to the recovered voter after a power cut', async (t) => {
  t.setTimeout(0);
  await cluster.kill('node1', true);
  await recover('node2');
  await cluster.startHost('node1');
  await isReadyLearner('node1');
  t.match(await eventOf('Returned'), /node1 has returned, with no writes that the cluster lacks/);
  await waitFor('the token to be deleted', async () => {
    return !(await skein('node2', 'token', 'list')).stdout.includes('return-');
  });
});

t.test('two machines that were both recovered say so, and keep their data', async (t) => {
  t.setTimeout(0);
  await cluster.cut('node1', 'node2');
  await Promise.all(cluster.hosts.map(recover));
  for (const host of cluster.hosts) await kubectl(host, `create configmap of-${host}`);
  await cluster.heal();
  for (const host of cluster.hosts) {
    t.match(await finding(host, 'recovery'), { ok: false, detail: /was recovered too/ });
    t.match(await kubectl(host, 'get configmaps -o name'), `of-${host}`);
  }
  await cluster.stopHost('node1');
  await succeeds('node1', 'reset', '--yes', '--keep-pods');
  await cluster.startHost('node1');
  await isReadyLearner('node1');
  t.notMatch(await succeeds('node2', 'status'), /recovered too/, 'the remedy ends it');
});

t.test('a machine that was removed after the recovery does not return', async (t) => {
  t.setTimeout(0);
  await cluster.stopHost('node1');
  await recover('node2');
  await succeeds('node2', 'remove', 'node1');
  // It may end before the lab has seen it start.
  await cluster.startHost('node1').catch(() => {});
  await cluster.ended('node1');
  await t.rejects(cluster.startHost('node1'), /was left behind when its cluster was recovered/);
});
