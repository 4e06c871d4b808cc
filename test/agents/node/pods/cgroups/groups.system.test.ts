/** Pods in control groups of their own, with real containers: limits hold, and nothing is left. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { createControlGroups } from '../../../../../agents/node/pods/cgroups/groups.ts';
import { Hierarchies } from '../../../../../agents/node/pods/cgroups/hierarchies.ts';
import { LABEL } from '../../../../../agents/node/pods/common/labels.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { startRuntime } from '../../../../support/runtime.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { execIn, shell } from '../support/streams.ts';
import { containerId } from '../support/world.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(120_000);

const ROOT = `/skein-test-${process.pid}`;
const BASE = '/sys/fs/cgroup';
/** Where the memory of groups is limited, in version 2 or 1. */
const [TREE, MEMORY_LIMIT, NO_SWAP] = existsSync(`${BASE}/cgroup.controllers`)
  ? [BASE, 'memory.max', 'memory.swap.max']
  : [`${BASE}/memory`, 'memory.limit_in_bytes', 'memory.swappiness'];
const GRACE = { terminationGracePeriodSeconds: 1 };

const daemon = await startRuntime();
const { runtime } = daemon;
t.teardown(async () => {
  await daemon.stop();
  await new Hierarchies().remove(ROOT);
});
await daemon.importBusybox('busybox:1');
const node = await TestNode.start({
  runtime,
  mounter: systemMounter,
  agent: { cgroupRoot: ROOT, podPidsMax: 20 },
});
t.teardown(() => node.stop());

const sleeper = (resources: object) => ({
  name: 'main',
  image: 'busybox:1',
  command: ['sleep', '1000'],
  resources,
});
const groupsBelow = (path: string) => {
  const entries = readdirSync(`${TREE}${ROOT}/kubepods${path}`, { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
};

t.test('cgroups: sandbox and containers are in the group of their pod', async (t) => {
  const limits = { cpu: '500m', memory: '32Mi' };
  const equal = { requests: limits, limits };
  await node.run('equal', { ...GRACE, containers: [sleeper(equal)] });
  await node.run('free', { ...GRACE, containers: [sleeper({})] });
  const pods = await Promise.all(
    ['equal', 'free'].map((name) => node.podUntil(name, 'is ready', isReady)),
  );
  const [equalUid = '', freeUid = ''] = pods.map((pod) => pod?.metadata.uid ?? '');
  t.equal(groupsBelow(`/pod${equalUid}`).length, 2);
  t.equal(groupsBelow(`/besteffort/pod${freeUid}`).length, 2);
  const limit = `${TREE}${ROOT}/kubepods/pod${equalUid}/${MEMORY_LIMIT}`;
  t.equal(readFileSync(limit, 'utf8'), `${32 * 2 ** 20}\n`);

  const before = pods.map((pod) => pod?.status?.containerStatuses?.[0]?.containerID);
  await node.restartAgent();
  await node.run('later', { ...GRACE, containers: [sleeper({})] });
  await node.podUntil('later', 'is ready', isReady);
  const after = await Promise.all(['equal', 'free'].map((name) => node.pod(name)));
  t.same(
    after.map((pod) => pod?.status?.containerStatuses?.[0]?.containerID),
    before,
    'a restart of the agent leaves them where they are',
  );

  for (const name of ['equal', 'free', 'later']) {
    await node.client.delete('Pod', { namespace: 'default', name });
  }
  await until('the groups are gone in every tree', 20_000, () =>
    ['', ...readdirSync(BASE)].every((tree) =>
      ['', '/besteffort'].every((path) => {
        const directory = `${BASE}/${tree}${ROOT}/kubepods${path}`;
        return !existsSync(directory) || !readdirSync(directory).some((name) => /^pod/.test(name));
      }),
    ),
  );
});

t.test('cgroups: a container that needs more memory than it may is OOMKilled', async (t) => {
  const resources = { limits: { memory: '16Mi' } };
  const greedy = { ...shell('x=abcdefgh; while :; do x=$x$x; done'), resources };
  await node.run('greedy', { ...GRACE, restartPolicy: 'Never', containers: [greedy] });
  const over = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';
  const pod = await node.podUntil('greedy', 'has ended', over, 30_000);
  t.match(pod?.status?.containerStatuses?.[0]?.state?.terminated, {
    reason: 'OOMKilled',
    exitCode: 137,
  });
  const groups = createControlGroups(
    { driver: async () => 'cgroupfs', log: silentLogger },
    { root: ROOT, node: {}, podPidsMax: 20, hugePageSizes: [] },
  );
  t.equal(await groups.hasLoggedOomKill(containerId(pod)), true);
  t.equal(await groups.hasLoggedOomKill('0'.repeat(64)), false);
});

t.test('cgroups: a container without a memory limit does not swap', async (t) => {
  const { metadata } = await node.run('resident', { ...GRACE, containers: [sleeper({})] });
  const id = containerId(await node.podUntil('resident', 'is ready', isReady));
  const path = `${TREE}${ROOT}/kubepods/besteffort/pod${metadata.uid}/${id}/${NO_SWAP}`;
  t.equal(readFileSync(path, 'utf8'), '0\n');
});

t.test('cgroups: an adopted sandbox gets its OOM score without a restart', async (t) => {
  await node.run('adopted', { ...GRACE, containers: [sleeper({})] });
  const before = await node.podUntil('adopted', 'is ready', isReady);
  const { signal } = new AbortController();
  const sandboxId = (await runtime.inspect(containerId(before), signal))?.labels[LABEL.sandboxId];
  const score = `/proc/${(await runtime.inspect(sandboxId ?? '', signal))?.pid}/oom_score_adj`;
  // -998, or 0 on a machine that withholds CAP_SYS_RESOURCE.
  const proper = readFileSync(score, 'utf8');
  await node.restartAgent({}, () => writeFileSync(score, '1'));
  await until('the score is restored', 20_000, () => readFileSync(score, 'utf8') === proper);
  t.equal(containerId(await node.pod('adopted')), containerId(before));
});

t.test('cgroups: a resize lowers the memory limit, but not below the usage', async (t) => {
  const sized = (memory: string) => [sleeper({ requests: { memory: '8Mi' }, limits: { memory } })];
  const { metadata } = await node.run('shrinks', { ...GRACE, containers: sized('64Mi') });
  const resize = (memory: string) => {
    const patch = { type: 'strategic', body: { spec: { containers: sized(memory) } } } as const;
    return node.client.patch('Pod', { namespace: 'default', name: 'shrinks' }, patch, {
      subresource: 'resize',
    });
  };
  await node.podUntil('shrinks', 'is ready', isReady);
  await execIn(node, 'shrinks', [
    'busybox',
    'dd',
    'if=/dev/zero',
    'of=/dev/shm/x',
    'bs=1M',
    'count=16',
  ]);
  await resize('8Mi');
  const errorOf = (pod: Pod | undefined) =>
    pod?.status?.conditions?.find(({ reason }) => reason === 'Error');
  const refused = await node.podUntil('shrinks', 'is refused', (pod) => errorOf(pod) !== undefined);
  t.match(
    errorOf(refused)?.message,
    /container "main" memory limit \(8388608\) below current usage/,
  );
  t.same(refused?.status?.containerStatuses?.[0]?.resources?.limits, { memory: '64Mi' });
  await resize('32Mi');
  await node.eventUntil('shrinks', 'ResizeCompleted');
  for (const group of ['', containerId(refused)]) {
    const path = `${TREE}${ROOT}/kubepods/burstable/pod${metadata.uid}/${group}/${MEMORY_LIMIT}`;
    t.equal(Number(readFileSync(path, 'utf8')), 32 * 2 ** 20);
  }
});

t.test(
  "cgroups: a resize of the pod's own limit reaches its cgroup and its containers",
  async (t) => {
    const sized = (memory: string) => ({ requests: { memory: '8Mi' }, limits: { memory } });
    const spec = { ...GRACE, containers: [sleeper({})], resources: sized('64Mi') };
    const { metadata } = await node.run('whole', spec);
    const id = containerId(await node.podUntil('whole', 'is ready', isReady));
    const limitsMib = () =>
      ['', id].map((group) => {
        const path = `${TREE}${ROOT}/kubepods/burstable/pod${metadata.uid}/${group}/${MEMORY_LIMIT}`;
        return Number(readFileSync(path, 'utf8')) / 2 ** 20;
      });
    t.strictSame(limitsMib(), [64, 64]);
    for (const mib of [128, 32]) {
      const patch = {
        type: 'strategic',
        body: { spec: { resources: sized(`${mib}Mi`) } },
      } as const;
      await node.client.patch('Pod', { namespace: 'default', name: 'whole' }, patch, {
        subresource: 'resize',
      });
      const isResized = (pod: Pod | undefined) =>
        pod?.status?.resources?.limits?.['memory'] === `${mib}Mi`;
      t.equal(containerId(await node.podUntil('whole', 'is resized', isResized)), id);
      t.strictSame(limitsMib(), [mib, mib]);
    }
  },
);

t.test('cgroups: all containers of a pod share its number of processes', async (t) => {
  await node.run('forks', { ...GRACE, containers: [sleeper({})] });
  await node.podUntil('forks', 'is ready', isReady);
  const script =
    'i=0; while [ $i -lt 40 ]; do sleep 30 >/dev/null 2>&1 & i=$((i+1)); done; echo all';
  const { stdout, stderr } = await execIn(node, 'forks', ['sh', '-c', script]);
  t.equal(stdout, '');
  t.match(stderr, /can't fork/);
});
