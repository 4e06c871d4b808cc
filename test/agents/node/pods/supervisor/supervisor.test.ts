/** Which pods have an actor: finished pods have none, and a flood gets a few at a time. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { Checkpoints } from '../../../../../agents/node/pods/checkpoints/checkpoints.ts';
import { SLOT_MS, SLOTS } from '../../../../../agents/node/pods/supervisor/backlog.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { isReady, type TestNode, VAULT } from '../support/cluster.ts';
import { CutClient } from '../support/cut-client.ts';
import { logsOf, shell } from '../support/streams.ts';
import { containersOf, remove, sleeper, world } from '../support/world.ts';

const DEADLINE_MS = 20_000;
/** The status manager's delay of an urgent write. */
const STATUS_DELAY_MS = 10;

// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

const slowToStop = { ...sleeper, lifecycle: { preStop: { sleep: { seconds: 1 } } } };
const hasSucceeded = (pod: Pod | undefined) => pod?.status?.phase === 'Succeeded';
const untilNoActors = (node: TestNode) =>
  until('no pod has an actor', DEADLINE_MS, async () => node.podActors().length === 0);

t.test(
  'supervisor: a finished pod keeps its logs without an actor, until it is deleted',
  async (t) => {
    const w = await world(t);
    const { node } = w;
    await node.run('done', { restartPolicy: 'Never', containers: [shell('echo result')] });
    await node.podUntil('done', 'has succeeded', hasSucceeded);
    await untilNoActors(node);
    const { status } = (await node.pod('done')) ?? {};
    t.match(status?.conditions, [{ type: 'PodReadyToStartContainers', status: 'False' }]);
    t.equal(await logsOf(node, 'done'), 'result\n');
    await t.rejects(logsOf(node, 'done', { previous: true }), /previous terminated .* not found/);

    await node.restartAgent();
    await until('its checkpoint is removed', DEADLINE_MS, async () => {
      return (await readdir(join(node.root, 'pods'))).length === 0;
    });
    t.strictSame(node.podActors(), []);
    t.equal(await logsOf(node, 'done'), 'result\n');
    t.strictSame((await node.pod('done'))?.status, status);

    await remove(node, 'done');
    await until('its container is removed', DEADLINE_MS, async () => {
      return (await containersOf(w, 'done')).length === 0;
    });
    await untilNoActors(node);
  },
);

t.test(
  'supervisor: a pod that finished during a partition is reported after a restart',
  async (t) => {
    const w = await world(t);
    const { node } = w;
    const cut = new CutClient(node.client);
    await node.restartAgent({ client: cut.client });
    await node.run('other', { containers: [sleeper] });
    await node.run('job', { restartPolicy: 'Never', containers: [shell('sleep 1')] });
    await node.podUntil('job', 'is ready', isReady);
    cut.cut();
    const checkpoints = new Checkpoints({ root: node.root, vault: VAULT, log: silentLogger });
    await until('its end is checkpointed', DEADLINE_MS, async () => {
      return (await checkpoints.load()).some(({ pod }) => hasSucceeded(pod));
    });
    const containers = await containersOf(w, 'job');
    await node.restartAgent({ client: cut.client });
    await until('the other pod is restored offline', DEADLINE_MS, async () => {
      return node.podActors().length > 0;
    });
    cut.join();
    await node.podUntil('job', 'has succeeded', hasSucceeded, DEADLINE_MS);
    t.strictSame(await containersOf(w, 'job'), containers, 'it did not run again');
  },
);

t.test('supervisor: a flood of rejected pods has few actors at a time', async (t) => {
  // Time moves only for the short delay before a status is written, so however slow the machine
  // is, no slot expires: only the end of an actor lets the next pod in.
  const clock = new VirtualClock(Date.now());
  const steps = setInterval(() => {
    const dueInMs = clock.msToNext() ?? Infinity;
    if (dueInMs <= STATUS_DELAY_MS) clock.advance(dueInMs);
  }, 1);
  t.teardown(() => clearInterval(steps));
  const { node } = await world(t, { clock });
  const flood = Array.from({ length: 4 * SLOTS }, (_, n) => `flood-${n}`);
  const containers = [{ ...sleeper, resources: { requests: { cpu: '10000' } } }];
  let most = 0;
  const unsubscribe = node.client.informer('Pod').subscribe(() => {
    most = Math.max(most, node.podActors().length);
  });
  t.teardown(unsubscribe);
  await node.restartAgent({}, async () => {
    for (const name of flood) await node.run(name, { containers });
  });
  const pods = node.client.informer('Pod');
  const rejected = () => pods.list().filter(({ status }) => status?.reason === 'OutOfcpu').length;
  for (let count = 0; count < flood.length; count = rejected()) {
    await until(`more than ${count} are rejected`, DEADLINE_MS, () => rejected() > count);
  }
  await untilNoActors(node);
  t.ok(clock.monotonicMs() < SLOT_MS, `no slot has expired in ${clock.monotonicMs()} ms`);
  t.ok(most > 0 && most <= SLOTS, `at most ${most} actors`);
  await t.rejects(logsOf(node, 'flood-0'), /container "main" in pod "flood-0" is not available/);
});

const CONTESTED = {
  NodePorts: { ports: [{ containerPort: 80, hostPort: 8080 }] },
  OutOfcpu: { resources: { requests: { cpu: '1500m' } } },
};

for (const [reason, needs] of Object.entries(CONTESTED)) {
  t.test(`supervisor: the successor of a pod deleted at once waits, not ${reason}`, async (t) => {
    const w = await world(t);
    const { node } = w;
    const outcomeOf = async (name: string) => {
      await node.run(name, {
        containers: [{ ...slowToStop, ...needs }],
        terminationGracePeriodSeconds: 30,
      });
      const isDecided = (pod: Pod | undefined) => isReady(pod) || pod?.status?.phase === 'Failed';
      const pod = await node.podUntil(name, 'runs or is rejected', isDecided);
      return pod?.status?.reason ?? pod?.status?.phase;
    };
    t.equal(await outcomeOf('victim'), 'Running');
    t.equal(await outcomeOf('early'), reason);
    const key = { namespace: 'default', name: 'victim' };
    await node.client.delete('Pod', key, { gracePeriodSeconds: 0 });
    t.equal(await outcomeOf('successor'), 'Running');
    const running = (await containersOf(w, 'victim')).filter(({ state }) => state === 'running');
    t.strictSame(running, [], 'it has started only after the end of its predecessor');
  });
}

t.test('supervisor: pods that are admitted wait for no slot', async (t) => {
  const { node } = await world(t);
  const names = Array.from({ length: 2 * SLOTS }, (_, n) => `runs-${n}`);
  for (const name of names) await node.run(name, { containers: [sleeper] });
  await until('each has an actor', 5_000, async () => node.podActors().length === names.length);
  t.equal(node.podActors().length, names.length);
});

t.test('supervisor: is woken only by the ConfigMaps that its pods refer to', async (t) => {
  const { node } = await world(t);
  const create = (name: string) =>
    node.client.create('ConfigMap', { metadata: { namespace: 'default', name } });
  const container = { ...sleeper, envFrom: [{ configMapRef: { name: 'used' } }] };
  await node.run('web', { containers: [container] });
  const waits = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerConfigError';
  await node.podUntil('web', 'waits for its ConfigMap', waits);
  const before = node.supervisor()?.processed ?? Number.NaN;
  const unused = 200;
  for (let index = 0; index < unused; index++) await create(`unused-${index}`);
  await create('used');
  await node.podUntil('web', 'is ready', isReady);
  t.ok((node.supervisor()?.processed ?? Number.NaN) - before < unused);
});
