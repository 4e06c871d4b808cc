/** NodeChaos on two replicas, a witness and a worker. Each effect is also seen from outside Skein. */

import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { labStatus } from '../../src/lab/index.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const KIND = 'NodeChaos';
const WORKER = 'node3';
/** Longer than a lease lasts without a renewal. */
const LONG_MS = 33_000;

const cluster = await TestCluster.start(t, {
  name: 'e2e-nchaos',
  nodes: 2,
  workers: 1,
  witness: true,
  faults: true,
});
const chaos = await ChaosNamespace.start(t, cluster, 'nodes');

const on = (node: string) => ({ target: { nodes: [node] } });
const follower = async () => ((await cluster.leader()) === 'node1' ? 'node2' : 'node1');
const hostOf = async (name: string) =>
  (await labStatus(cluster.name)).hosts.find(({ host }) => host === name);
const answers = async (host: string) => (await cluster.status(host)) !== undefined;

async function reaches(from: string, to: string): Promise<boolean> {
  const ping = ['busybox', 'ping', '-c1', '-W1', cluster.address(to)];
  return (await cluster.tryOnHost(from, ping)).code === 0;
}

/** Points kubectl at a replica that no fault hits. */
const talkTo = (host: string) => cluster.kubectl(['config', 'use-context', host]);

async function finished(name: string) {
  const status = await chaos.until(KIND, name, 'Finished');
  await chaos.delete(KIND, name);
  return status;
}

t.test('node chaos: faults outlast 30 s without Skein, and spare the quorum', async (t) => {
  const [leader, other] = [await cluster.leader(), await follower()];
  await talkTo(other);
  const duration = '1h';
  await chaos.create(KIND, 'cut', { action: 'partition', ...on(WORKER), duration });
  await chaos.create(KIND, 'kill', { action: 'kill', target: { role: 'leader' }, duration });
  await waitFor('the death of the leader', async () => !(await hostOf(leader))?.skein);
  await waitFor('the partition', async () => !(await reaches(other, WORKER)));
  const sinceMs = performance.now();
  await waitFor('a new leader', async () => (await cluster.leaderNow()) === other);
  await chaos.create(KIND, 'more', { action: 'pause', target: { role: 'leader' }, duration });
  const { message } = await chaos.until(KIND, 'more', 'Waiting');
  t.match(message, `${other} would leave 1 of 3 voters (${leader} is hit by NodeChaos kill)`);
  await chaos.delete(KIND, 'more');

  await delay(Math.max(0, sinceMs + LONG_MS - performance.now()));
  t.notOk((await hostOf(leader))?.skein, 'the old leader is still dead');
  t.notOk(await reaches(other, WORKER), 'the worker is still cut off');
  t.equal(await cluster.leaderNow(), other, 'the new leader was not hit');

  await Promise.all(['kill', 'cut'].map((name) => chaos.pause(KIND, name)));
  t.has(await finished('kill'), { effect: 'Proven', counters: { processesKilled: 1 } });
  t.has(await finished('cut'), { effect: 'Proven', counters: { nodesIsolated: 1 } });
  t.ok(await answers(leader));
  t.ok(await reaches(other, WORKER));
  t.notMatch(await cluster.onHost(WORKER, ['nft', 'list', 'tables']), 'chaos');
});

t.test('node chaos: a deletion ends a pause and a one-way partition', async (t) => {
  const victim = await follower();
  await talkTo(await cluster.leader());
  await chaos.create(KIND, 'pause', {
    action: 'pause',
    target: { role: 'minority' },
    duration: '1h',
  });
  await waitFor('the pause', async () => !(await answers(victim)));
  await chaos.delete(KIND, 'pause');
  await waitFor('the end of the pause', () => answers(victim), 30_000);

  const echoes = async () => {
    const lines = (await cluster.onHost(victim, ['grep', '^Icmp:', '/proc/net/snmp'])).split('\n');
    const [names = [], values = []] = lines.map((line) => line.split(' '));
    return Number(values[names.indexOf('InEchos')]);
  };
  await chaos.inject(KIND, 'mute', {
    action: 'partition',
    direction: 'to',
    ...on(victim),
    duration: '1h',
  });
  await waitFor('the partition', async () => !(await reaches(WORKER, victim)));
  const before = await echoes();
  t.notOk(await reaches(WORKER, victim));
  t.equal(await echoes(), before + 1, 'the ping has arrived, and only its answer was dropped');
  await chaos.delete(KIND, 'mute');
  await waitFor('the end of the partition', () => reaches(WORKER, victim), 30_000);
});

t.test('node chaos: disk and clock of a lab host fail through its shim', async (t) => {
  const victim = await follower();
  const faults = [
    [{ action: 'slow-disk', iops: 10 }, { disk: { sync: { delayMs: 100 } } }, 'diskWritesSlowed'],
    [
      { action: 'clock-shift', timeOffset: '-10m' },
      { clockOffsetMs: -600_000 },
      'clockShiftSeconds',
    ],
    [{ action: 'fill-disk' }, { disk: { write: { error: 'ENOSPC' } } }, undefined],
  ] as const;
  for (const [spec, shown, counter] of faults) {
    await chaos.inject(KIND, spec.action, { ...spec, ...on(victim), duration: '1h' });
    const current = async () => (await hostOf(victim))?.faults;
    const isSet = async () => {
      const { disk = {}, clockOffsetMs } = (await current()) ?? {};
      return Object.keys(disk).length > 0 || clockOffsetMs !== 0;
    };
    await waitFor(spec.action, isSet);
    t.has(await current(), shown);
    await waitFor(`the counter of ${spec.action}`, async () => {
      await chaos.k.run(`annotate --overwrite namespace nodes tick=${Date.now()}`);
      return counter === undefined || (await chaos.status(KIND, spec.action))?.counters?.[counter];
    });
    await chaos.pause(KIND, spec.action);
    t.notOk(await isSet(), `${spec.action} is undone`);
    await chaos.delete(KIND, spec.action);
  }
});

t.test('node chaos: a refusal ends the experiment, and says why', async (t) => {
  await chaos.create(KIND, 'half', {
    action: 'fill-disk',
    percent: 50,
    ...on(WORKER),
    duration: '1h',
  });
  t.match(await finished('half'), { effect: 'NoEffect', message: /leave out spec.percent/ });
});

t.test('node chaos: a drain moves pods away, and its end uncordons', async (t) => {
  const isCordoned = async () => (await cluster.get<Node>('node', WORKER)).spec?.unschedulable;
  await cluster.kubectl(['cordon', 'node1', 'node2']);
  await chaos.server('web');
  await cluster.kubectl(['uncordon', 'node1', 'node2']);
  await chaos.create(KIND, 'drain', { action: 'drain', ...on(WORKER), duration: '1h' });
  await chaos.until(KIND, 'drain', ({ counters }) => counters?.['podsEvicted'] === 1);
  t.ok(await isCordoned());
  await waitFor('a pod elsewhere', async () =>
    (await chaos.pods('web')).some(({ spec }) => spec.nodeName && spec.nodeName !== WORKER),
  );
  await chaos.delete(KIND, 'drain');
  await waitFor('the uncordon', async () => !(await isCordoned()));
});

t.test('node chaos: the runtime, Skein and whole hosts restart once', async (t) => {
  const startOf = (host: string, pid: string) =>
    cluster.onHost(host, ['sh', '-c', `sed 's/.*) //' /proc/${pid}/stat | cut -d' ' -f20`]);
  const victim = await follower();
  const steps = [
    [
      WORKER,
      { action: 'kill', process: 'docker' },
      (await cluster.runtime(WORKER)) === 'docker'
        ? '$(cat /run/docker.pid)'
        : '$(pgrep -x containerd)',
      { processesKilled: 1 },
    ],
    [WORKER, { action: 'restart' }, '$(cat /var/lib/skein/lock)', { processesRestarted: 1 }],
    [victim, { action: 'power-cut' }, '1', { reboots: 1 }],
    [WORKER, { action: 'reboot' }, '1', { reboots: 1 }],
  ] as const;
  for (const [host, spec, pid, counters] of steps) {
    const before = await startOf(host, pid);
    await chaos.create(KIND, spec.action, { ...spec, ...on(host) });
    t.has(await finished(spec.action), { effect: 'Proven', counters }, spec.action);
    await waitFor('a new process', async () => (await startOf(host, pid)) !== before);
    await waitFor('the runtime', () => cluster.containers(host));
  }
});

t.test(
  'node chaos: a witness that is down counts, and the override costs the quorum',
  async (t) => {
    await cluster.kill('witness');
    const spec = { action: 'pause', ...on(await follower()), duration: '4s' };
    await chaos.create(KIND, 'guarded', spec);
    t.match(await finished('guarded'), { effect: 'NoEffect', message: /witness is down/ });
    await chaos.create(KIND, 'forced', { ...spec, allowQuorumLoss: true });
    t.has(await finished('forced'), { counters: { processesPaused: 1 } });
  },
);
