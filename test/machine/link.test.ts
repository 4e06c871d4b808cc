/** Two guests and a lab host on one link, with what only a kernel of their own gives them. */

import type { V1Pod, V1PodList } from '@kubernetes/client-node';
import t from 'tap';
import { leftoversOf } from '../../src/lab/leftovers.ts';
import { labDown } from '../../src/lab/lifecycle.ts';
import { builtPackage } from '../e2e/support/built-package.ts';
import { TestCluster } from '../e2e/support/cluster.ts';
import { isReady } from '../e2e/support/pods.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { Guest } from './support/guest.ts';
import { installSkein } from './support/install.ts';
import { eventually } from './support/server.ts';

const LAB = 't-link';
/** Its pod tolerates a dead node, so that only the node's own shutdown can move it. */
const NEVER_EVICTED = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: moves }
spec:
  selector: { matchLabels: { app: moves } }
  template:
    metadata: { labels: { app: moves } }
    spec:
      tolerations: [{ operator: Exists, effect: NoExecute }]
      containers: [{ name: main, image: 'skein-demo:1' }]
`;

const cluster = await TestCluster.start(t, { name: LAB, nodes: 1 });
const [first, second] = [await Guest.add(LAB), await Guest.add(LAB)];
await Promise.all([first.powerOn(), second.powerOn(), builtPackage()]);
const host = cluster.address('node1');

const ping = (address: string, seconds = 60): string => `busybox ping -c1 -W${seconds} ${address}`;
const reaches = async (guest: Guest, address: string, seconds?: number): Promise<boolean> =>
  (await guest.tryRun(ping(address, seconds))).code === 0;

await t.test('link: guests and the lab host reach each other', { timeout: 0 }, async (t) => {
  t.not(await first.bootId(), await second.bootId(), 'each has its own kernel');
  t.ok(await reaches(first, second.plan.address));
  for (const guest of [first, second]) {
    t.ok(await reaches(guest, host));
    t.has(await cluster.tryOnHost('node1', ping(guest.plan.address).split(' ')), { code: 0 });
  }
});

await t.test('link: a cut of the lab parts two guests', { timeout: 0 }, async (t) => {
  await cluster.cut(first.plan.name, second.plan.name);
  t.notOk(await reaches(first, second.plan.address, 2));
  t.ok(await reaches(first, host));
  await cluster.heal();
  await eventually('the guests to reach each other', () => reaches(first, second.plan.address));
});

await t.test('netem: a guest delays its packets', { timeout: 0 }, async (t) => {
  const device = /dev (\S+)/.exec(await first.run(`ip route get ${host}`))?.[1];
  await first.run(`tc qdisc add dev ${device} root netem delay 300ms`);
  t.teardown(() => first.run(`tc qdisc del dev ${device} root`));
  const roundTripMs = Number(/time=([\d.]+)/.exec(await first.run(ping(host)))?.[1]);
  t.ok(roundTripMs >= 300, `${roundTripMs} ms`);
});

await t.test('drbd: a write outlasts the power of its guest', { timeout: 0 }, async (t) => {
  const ends = [first, second].map(
    ({ plan }) => `on ${plan.name} { address ${plan.address}:7789; }`,
  );
  const resource = `resource data {
    device /dev/drbd0; disk /dev/loop0; meta-disk internal;
    ${ends.join('\n')}
  }`;
  for (const guest of [first, second]) {
    await guest.run('cat >/etc/drbd.d/data.res', resource);
    await guest.run('truncate --size 16M /srv/disk; losetup /dev/loop0 /srv/disk');
    await guest.run('modprobe drbd; drbdadm create-md data; drbdadm up data');
  }
  await second.run('drbdadm wait-connect data; drbdadm primary --force data');
  const isInSync = async () => (await second.run('drbdadm dstate data')) === 'UpToDate/UpToDate';
  await eventually('both disks to be up to date', isInSync);
  await second.run('echo replicated | dd of=/dev/drbd0 conv=fsync');
  await second.cutPower();
  await eventually('the other to take over', () => first.run('drbdadm primary data'));
  t.equal(await first.run('head -n1 /dev/drbd0'), 'replicated');
});

await t.test('join: pods of a guest and a lab host share a network', { timeout: 0 }, async (t) => {
  await installSkein(first);
  const token = await cluster.onHost('node1', [SKEIN, 'token', 'create']);
  t.match(await first.run(`skein join ${token.trim()} --service`), 'node2 is Ready');
  for (const node of ['node1', 'node2']) {
    const overrides = `--overrides={"spec":{"nodeName":"${node}"}}`;
    await cluster.kubectl(['run', `on-${node}`, '--image=skein-demo:1', overrides]);
    await cluster.kubectl(['expose', 'pod', `on-${node}`, '--port=8080']);
  }
  for (const [from, to] of [
    ['on-node1', 'on-node2'],
    ['on-node2', 'on-node1'],
  ] as const) {
    const get = ['exec', from, '--', 'timeout', '20', 'wget', '-qO-', `http://${to}:8080`];
    t.match(await eventually(`${to} to answer`, () => cluster.kubectl(get)), `from ${to}`);
  }
});

await t.test('power-off: the pods of a guest move to the lab host', { timeout: 0 }, async (t) => {
  const podsOn = async (node: string): Promise<V1Pod[]> => {
    const selectors = ['--selector=app=moves', `--field-selector=spec.nodeName=${node}`];
    const list = await cluster.kubectl(['get', 'pods', ...selectors, '--output=json']);
    return (JSON.parse(list) as V1PodList).items;
  };
  await cluster.kubectl(['cordon', 'node1']);
  await cluster.apply(NEVER_EVICTED);
  await eventually('a pod on the guest', async () => (await podsOn('node2')).some(isReady));
  await cluster.kubectl(['uncordon', 'node1']);
  await first.powerOff();
  const [left] = await podsOn('node2');
  t.has(left?.status, { phase: 'Failed', reason: 'Terminated' }, 'the guest has reported its end');
  await eventually('a pod on the lab host', async () => (await podsOn('node1')).some(isReady));
});

await t.test('down: nothing is left of a lab with guests', { timeout: 0 }, async (t) => {
  await second.powerOn();
  t.match((await leftoversOf(LAB)).join('\n'), /^process .*ubd0=/m);
  await labDown(LAB, () => {});
  t.strictSame(await leftoversOf(LAB), []);
});
