/** The DaemonSet of docs/operate/log-shipping.md, with Debian's syslog-ng, on a real node. */

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createInterface } from 'node:readline';
import t from 'tap';
import { loadLab } from '../../src/lab/state.ts';
import { debianPackages } from '../support/stock-program.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { buildDebianImage } from './support/debian-image.ts';
import { PageCommands } from './support/page-commands.ts';
import { script, TestPods } from './support/pods.ts';

type Shipped = Record<
  'namespace' | 'pod' | 'container' | 'node' | 'stream' | 'time' | 'log',
  string
>;

/** Runs each file that the test puts into /steps, once. */
const PROGRAM = `trap 'echo goodbye; exit' TERM; mkdir /steps; echo 'say "hello"'
while :; do for step in /steps/*; do [ -e $step ] && . $step && rm $step; done; sleep 0.1; done`;
const SHIPPER = ['-n', 'kube-system', '-l', 'app=log-shipper'];
/** Of 1 kB each: more than the node's file of 1 MiB holds, and less than two. */
const LINES = 1500;

t.setTimeout(0);
const manifest = new PageCommands('operate/log-shipping.md', 'yaml').remaining.flat().join('\n');
const image = await buildDebianImage(/image: (\S+)/.exec(manifest)?.[1] ?? '', {
  root: `${await debianPackages('syslog-ng')}/root`,
  isNeeded: (path) => /^usr\/(sbin|lib(64)?)\//.test(path) && !path.includes('/gconv/'),
});
const cluster = await TestCluster.start(t, {
  name: 'shipping',
  nodes: 1,
  runtimes: { all: 'docker' },
  flags: ['--container-log-max-mib=1'],
});
await cluster.load(image);

const received: Shipped[] = [];
const server = createServer((socket) => {
  socket.unref().on('error', () => {});
  createInterface(socket).on('line', (line) => received.push(JSON.parse(line)));
});
t.teardown(() => void server.close());
const [subnet] = (await loadLab(cluster.name)).plan.subnets;
const gateway = subnet?.uplinkAddress ?? '';
await once(server.listen(0, gateway), 'listening');
await cluster.apply(
  manifest
    .replace('logs.example.com', gateway)
    .replace('5170', String((server.address() as AddressInfo).port)),
);
await cluster.kubectl(['-n', 'kube-system', 'rollout', 'status', 'daemonset/log-shipper']);

const pods = await TestPods.start(t, cluster, 'shop');
const pod = await pods.create(t, script(PROGRAM), {
  restartPolicy: 'Always',
  terminationGracePeriodSeconds: 10,
});
const shipped = () => received.filter((line) => line.pod === pod.name);
const texts = () => shipped().map(({ log }) => log.trim());
const run = (step: string) =>
  pod.exec(['sh', '-c', 'echo "$0" > /step && busybox mv /step /steps/$$', step]);

/** Waits for the text to be the newest, and returns how many lines have arrived. */
function arrival(text: string): Promise<number> {
  return waitFor(text, async () => texts().at(-1) === text && texts().length).catch(
    async (error: Error) => {
      const said = await cluster.kubectl(['logs', ...SHIPPER]);
      throw new Error(`${error.message}; the last was ${texts().at(-1)?.slice(0, 40)}\n${said}`);
    },
  );
}

await t.test("log shipping: a pod's lines arrive with its names", { timeout: 0 }, async (t) => {
  await arrival('say "hello"');
  const [{ time = '', ...first } = {}] = shipped();
  const names = { namespace: 'shop', pod: pod.name, container: 'main', node: 'node1' };
  t.strictSame(first, { ...names, stream: 'stdout', log: 'say "hello"\n' });
  t.match(time, /^\d{4}-.*Z$/);
});

await t.test('log shipping: a rotation loses and repeats nothing', { timeout: 0 }, async (t) => {
  await run(`for n in $(seq ${LINES}); do printf '%01000d\\n' $n; done; echo rotated`);
  await arrival('rotated');
  const numbers = Array.from({ length: LINES }, (_, index) => index + 1);
  t.strictSame(texts().slice(1, -1).map(Number), numbers);
  const files = 'ls $(readlink /var/log/pods/shop_*/main/0.log)*';
  t.match(await cluster.onHost('node1', ['sh', '-c', files]), /-json\.log\.1$/m);
});

await t.test(
  'log shipping: it goes on after restarts of shipper, node and container, to the last line',
  { timeout: 0 },
  async (t) => {
    const before = texts().length;
    await cluster.kubectl(['delete', 'pods', ...SHIPPER]);
    await cluster.kill('node1');
    await cluster.startHost('node1');
    await cluster.settled();
    await waitFor('exec', () => run('echo restarted'));
    await arrival('restarted');
    await run('echo crashing; sleep 1; exit 1');
    await arrival('say "hello"');
    await pod.delete();
    await arrival('goodbye');
    t.strictSame(texts().slice(before), ['restarted', 'crashing', 'say "hello"', 'goodbye']);
  },
);
