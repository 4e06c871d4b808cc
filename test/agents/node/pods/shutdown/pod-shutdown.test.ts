/** A whole pod agent on the in-memory runtime, whose machine shuts down and boots again. */

import t, { type Test } from 'tap';
import { NODE_SHUTTING_DOWN } from '../../../../../agents/common/host-state.ts';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { findCondition } from '../../../../../src/resources/common/conditions.ts';
import { until } from '../../../../support/dockerd.ts';
import { isReady, NODE } from '../support/cluster.ts';
import { CutClient } from '../support/cut-client.ts';
import { shell } from '../support/streams.ts';
import {
  containerId,
  containersOf,
  prepareCrash,
  restarts,
  sleeper,
  type World,
  world,
} from '../support/world.ts';

const LIMIT_MS = 120_000;
const { signal } = new AbortController();
const SERVER = { containers: [sleeper] };
const BATCH = { ...SERVER, restartPolicy: 'Never' } as const;
const REPLICA = {
  ownerReferences: [
    { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'web', controller: true },
  ],
};
const DISRUPTED = { status: 'True', reason: 'TerminationByKubelet' };

const disruptionOf = (pod: Pod | undefined) => pod && findCondition(pod, 'DisruptionTarget');
const isRestarted = (pod: Pod | undefined) => isReady(pod) && restarts(pod) === 1;
const hasFailed = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';

async function run({ node }: World, name: string, spec: Partial<Pod['spec']>, metadata = {}) {
  await node.run(name, spec, metadata);
  return node.podUntil(name, 'to be ready', isReady);
}

/** Writes a Ready condition, as the node lifecycle controller does. */
async function setReady({ node }: World, name: string, status: string, message = '') {
  const body = { status: { conditions: [{ type: 'Ready', status, message }] } };
  await node.client.patch('Node', { name }, { type: 'strategic', body }, { subresource: 'status' });
}

async function start(t: Test, { others }: { readonly others?: string } = {}): Promise<World> {
  const started = await world(t);
  const { client } = started.node;
  await until('the Node', 10_000, async () => (await client.list('Node')).items.length > 0);
  if (others === undefined) return started;
  await client.create('Node', { metadata: { name: 'node-b' }, spec: {} });
  await setReady(started, 'node-b', others);
  return started;
}

/** The clock's timers do not keep a process alive; `until` does. */
async function stopPods({ node }: World, limitMs: number): Promise<void> {
  let isOver = false;
  const stopped = node.agent.shutDown(limitMs, signal).finally(() => {
    isOver = true;
  });
  await until('the pods to stop', 40_000, async () => isOver);
  await stopped;
}

async function shutDown(started: World, limitMs = LIMIT_MS): Promise<void> {
  await setReady(started, NODE, 'False', NODE_SHUTTING_DOWN);
  await stopPods(started, limitMs);
}

const reboot = ({ node, runtime }: World) => node.restartAgent({}, () => runtime.crashAll());

/** Calls `look` before each stop of a container, with its pod's name and its grace period. */
function onStop({ runtime }: World, look: (pod: string, graceSeconds: number) => unknown): void {
  const stop = runtime.stop.bind(runtime);
  runtime.stop = async (id, graceSeconds, inner) => {
    const info = await runtime.inspect(id, inner);
    await look(info?.labels['io.kubernetes.pod.name'] ?? '', Math.ceil(graceSeconds));
    return stop(id, graceSeconds, inner);
  };
}

t.jobs = 8;

t.test('shutdown: the only node stops its pods, and has them back after the boot', async (t) => {
  const w = await start(t);
  const init = { ...shell('true'), name: 'init' };
  await run(w, 'bare', { ...SERVER, initContainers: [init] });
  await run(w, 'replica', SERVER, REPLICA);
  await run(w, 'batch', BATCH);
  await shutDown(w);
  for (const name of ['bare', 'replica']) {
    const pod = await w.node.pod(name);
    t.match(pod?.status, {
      phase: 'Running',
      containerStatuses: [{ state: { terminated: { exitCode: 0 } }, restartCount: 0 }],
    });
    t.match(disruptionOf(pod), DISRUPTED);
  }
  const batch = await w.node.pod('batch');
  t.match(batch?.status, { phase: 'Failed', reason: 'Terminated', message: /node shutdown/ });
  t.match(disruptionOf(batch), DISRUPTED);
  await reboot(w);
  await w.node.podUntil('replica', 'to restart', isRestarted);
  const bare = await w.node.podUntil('bare', 'to restart', isRestarted);
  t.match(disruptionOf(bare), { status: 'False' });
  t.match(bare?.status?.initContainerStatuses, [{ restartCount: 1 }], 'its init container too');
  t.strictSame((await w.node.pod('batch'))?.status, batch?.status);
});

for (const [others, phase] of [
  ['True', 'Failed'],
  ['False', 'Running'],
] as const) {
  t.test(`shutdown: beside a node with Ready=${others} a replica is ${phase}`, async (t) => {
    const w = await start(t, { others });
    await run(w, 'replica', SERVER, REPLICA);
    await shutDown(w);
    t.equal((await w.node.pod('replica'))?.status?.phase, phase);
  });
}

t.test('shutdown: pods leave their endpoints, then stop once each, by priority', async (t) => {
  const w = await start(t);
  await w.node.client.create('PriorityClass', { metadata: { name: 'high' }, value: 1000 });
  const lifecycle = { preStop: { sleep: { seconds: 1 } } };
  await run(w, 'db', { ...SERVER, priorityClassName: 'high', terminationGracePeriodSeconds: 20 });
  const app = await run(w, 'app', {
    containers: [{ ...sleeper, lifecycle }],
    terminationGracePeriodSeconds: 3600,
  });
  const seen: { pod: string; graceSeconds: number; ready: boolean[]; app: unknown }[] = [];
  onStop(w, async (pod, graceSeconds) => {
    const ready = [isReady(await w.node.pod('app')), isReady(await w.node.pod('db'))];
    const info = await w.runtime.inspect(containerId(app), signal);
    seen.push({ pod, graceSeconds, ready, app: info?.state });
  });
  await shutDown(w);
  t.strictSame(
    seen.map(({ graceSeconds: _, ...rest }) => rest),
    [
      { pod: 'app', ready: [false, false], app: 'running' },
      { pod: 'db', ready: [false, false], app: 'exited' },
    ],
  );
  t.ok((seen[0]?.graceSeconds ?? Infinity) <= 120 - 20, 'the limit leaves time for the next group');
  t.equal(seen[1]?.graceSeconds, 20);
});

t.test('shutdown: without a quorum pods stop, and the API learns why after the boot', async (t) => {
  const w = await start(t, { others: 'True' });
  const cut = new CutClient(w.node.client);
  await w.node.restartAgent({ client: cut.client });
  const pods = [await run(w, 'replica', SERVER, REPLICA), await run(w, 'batch', BATCH)];
  cut.cut();
  await stopPods(w, 16_000);
  for (const pod of pods) {
    t.match(await w.runtime.inspect(containerId(pod), signal), { state: 'exited', exitCode: 0 });
  }
  t.ok(isReady(await w.node.pod('batch')), 'the API has seen nothing');
  await reboot(w);
  await w.node.podUntil('replica', 'to restart', isRestarted);
  t.match(disruptionOf(await w.node.podUntil('batch', 'to fail', hasFailed)), DISRUPTED);
});

t.test('shutdown: a new pod waits; a cancellation starts it, and the stopped ones', async (t) => {
  const w = await start(t);
  await run(w, 'old', SERVER);
  await shutDown(w);
  await w.node.run('new', BATCH);
  const waiting = await w.node.podUntil('new', 'to be seen', (pod) => !!disruptionOf(pod));
  t.equal(waiting?.status?.phase, 'Pending');
  t.strictSame(await containersOf(w, 'new'), []);
  w.node.agent.cancelShutdown();
  await w.node.podUntil('old', 'to restart', isRestarted);
  t.match(disruptionOf(await w.node.podUntil('new', 'to start', isReady)), { status: 'False' });
});

t.test('shutdown: an agent that fails meanwhile goes on with it, and starts no pod', async (t) => {
  const w = await start(t);
  const crash = prepareCrash(w.runtime);
  await w.node.restartAgent();
  await w.node.client.create('PriorityClass', { metadata: { name: 'high' }, value: 1000 });
  const app = await run(w, 'app', SERVER);
  const db = await run(w, 'db', { ...SERVER, priorityClassName: 'high' });
  onStop(w, (pod) => pod === 'app' && crash());
  await shutDown(w);
  await until('the restart', 10_000, async () => w.node.agent.runtimeProblem() === undefined);
  t.ok(w.node.agent.isShuttingDown());
  for (const pod of [app, db]) {
    t.match(await w.runtime.inspect(containerId(pod), signal), { state: 'exited' });
  }
  await w.node.run('new', BATCH);
  await w.node.podUntil('new', 'to be seen', (pod) => !!disruptionOf(pod), 10_000);
  t.strictSame(await containersOf(w, 'new'), []);
  w.node.agent.cancelShutdown();
  await w.node.podUntil('app', 'to restart', isRestarted);
});

t.test('shutdown: a stop that hangs does not keep later pods running', async (t) => {
  const w = await start(t);
  await w.node.client.create('PriorityClass', { metadata: { name: 'high' }, value: 1000 });
  await run(w, 'stuck', SERVER);
  const db = await run(w, 'db', { ...SERVER, priorityClassName: 'high' });
  w.runtime.fault('stop', 'stuck', 'hang');
  w.runtime.kill = () => Promise.reject(new Error('the daemon is busy'));
  await shutDown(w, 5_000);
  await until('db to stop', 10_000, async () => {
    return (await w.runtime.inspect(containerId(db), signal))?.state === 'exited';
  });
  t.match(await containersOf(w, 'stuck'), [{ state: 'running' }, { state: 'running' }]);
  w.runtime.heal();
});
