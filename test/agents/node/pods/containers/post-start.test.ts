/** postStart hooks that are interrupted, on a whole pod agent with the in-memory runtime. */

import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { abortableWait } from '../../../../../src/lib/async.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { findCondition } from '../../../../../src/resources/common/conditions.ts';
import { until } from '../../../../support/dockerd.ts';
import { isReady } from '../support/cluster.ts';
import {
  containerId,
  containersOf,
  isGone,
  remove,
  restarts,
  sleeper,
  type World,
  world,
} from '../support/world.ts';

type HookCall = {
  readonly id: string;
  readonly signal: AbortSignal;
  readonly pass: () => void;
  readonly reject: (error: Error) => void;
};

const hooked = { ...sleeper, lifecycle: { postStart: { exec: { command: ['true'] } } } };
const isDisrupted = (pod: Pod | undefined) =>
  pod !== undefined && findCondition(pod, 'DisruptionTarget')?.status === 'True';

/** A node on which each hook runs until the test ends it. */
async function hookWorld(t: Test) {
  const { node, runtime } = await world(t);
  const calls: HookCall[] = [];
  runtime.execSync = async (id, _command, _options, signal) => {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    calls.push({ id, signal, pass: resolve, reject });
    await abortableWait(promise, signal);
    return { exitCode: 0, output: '' };
  };
  /** Waits for the hook call with this index. */
  const call = async (index: number): Promise<HookCall> => {
    await until(`call ${index} of the hook`, 10_000, async () => calls.length > index);
    return calls[index] as HookCall;
  };
  return { node, runtime, calls, call };
}

/** Announces a shutdown to the pod `web`, and cancels it before any container is stopped. */
async function announceAndCancelShutdown({ node }: World): Promise<void> {
  const cancelled = new AbortController();
  // Nobody reports the Node's shutdown here, so the agent waits for that before it stops pods.
  const stopping = node.agent.shutDown(120_000, cancelled.signal).catch(() => {});
  await node.podUntil('web', 'shows the shutdown', isDisrupted);
  cancelled.abort();
  await stopping;
  node.agent.cancelShutdown();
  await node.podUntil('web', 'shows the cancellation', (pod) => !isDisrupted(pod));
}

/** Checks that `web` is not reported as running until `hook` passes, and is never restarted. */
async function checkWaitsFor(t: Test, { node }: World, hook: HookCall): Promise<void> {
  const pending = await node.podUntil('web', 'has an address', (pod) => !!pod?.status?.podIP);
  t.match(pending?.status, {
    phase: 'Pending',
    containerStatuses: [{ state: { waiting: { reason: 'ContainerCreating' } }, started: false }],
  });
  t.equal(containerId(pending), '');
  hook.pass();
  const ready = await node.podUntil('web', 'is ready', isReady);
  t.same([containerId(ready), restarts(ready)], [hook.id, 0]);
}

t.jobs = 6;

t.test('postStart: a hook that a cancelled shutdown has killed runs again', async (t) => {
  const w = await hookWorld(t);
  await w.node.run('web', { containers: [hooked] });
  await w.call(0);
  await announceAndCancelShutdown(w);
  await checkWaitsFor(t, w, await w.call(1));
});

t.test('postStart: it runs after a shutdown came and went during the start call', async (t) => {
  const w = await hookWorld(t);
  const [start, create] = [w.runtime.start.bind(w.runtime), w.runtime.create.bind(w.runtime)];
  const released = Promise.withResolvers<void>();
  let created: string | undefined;
  w.runtime.create = async (request, signal) => {
    const id = await create(request, signal);
    if (request.labels['io.kubernetes.container.name'] === hooked.name) created = id;
    return id;
  };
  w.runtime.start = async (id, signal) => {
    await start(id, signal);
    if (id === created) await released.promise;
  };
  await w.node.run('web', { containers: [hooked] });
  await until('the container', 10_000, async () => created !== undefined);
  await announceAndCancelShutdown(w);
  released.resolve();
  await until('a live hook', 10_000, async () => w.calls.some(({ signal }) => !signal.aborted));
  await checkWaitsFor(t, w, await w.call(w.calls.length - 1));
});

t.test('postStart: a restarted agent repeats a hook only if it has not passed', async (t) => {
  const w = await hookWorld(t);
  await w.node.run('web', { containers: [hooked] });
  await w.call(0);
  await w.node.restartAgent();
  await checkWaitsFor(t, w, await w.call(1));
  await w.node.restartAgent();
  await w.node.client.patch(
    'Pod',
    { namespace: 'default', name: 'web' },
    { type: 'merge', body: { spec: { activeDeadlineSeconds: 3_600 } } },
  );
  const pod = await w.node.podUntil(
    'web',
    'has a status from the new agent',
    (one) => one?.status?.observedGeneration === 2,
  );
  t.ok(isReady(pod));
  t.equal(w.calls.length, 2);
});

t.test('postStart: a hook whose call to the runtime times out has failed', async (t) => {
  const w = await hookWorld(t);
  await w.node.run('web', { containers: [hooked] });
  const first = await w.call(0);
  first.reject(new SkeinError('deadline-exceeded', 'the runtime did not answer'));
  await w.node.eventUntil('web', 'FailedPostStartHook');
  t.not((await w.call(1)).id, first.id, 'the container is replaced');
});

t.test('postStart: a deletion kills the hook and stops the container gracefully', async (t) => {
  const w = await hookWorld(t);
  const stops = t.capture(w.runtime, 'stop', w.runtime.stop.bind(w.runtime));
  await w.node.run('web', { containers: [hooked] });
  const { id, signal } = await w.call(0);
  await remove(w.node, 'web');
  await w.node.podUntil('web', 'is gone', isGone);
  t.ok(signal.aborted);
  t.ok(stops().some(({ args }) => args[0] === id && args[1] > 0));
  t.equal(w.calls.length, 1);
});

t.test('postStart: a sidecar has no probes, and holds the pod back, until it passes', async (t) => {
  const w = await hookWorld(t);
  const startupProbe = { exec: { command: ['true'] }, periodSeconds: 1 };
  const sidecar = { ...hooked, name: 'sidecar', restartPolicy: 'Always', startupProbe };
  await w.node.run('web', { initContainers: [sidecar], containers: [sleeper] });
  const hook = await w.call(0);
  await w.node.podUntil('web', 'has an address', (pod) => !!pod?.status?.podIP);
  t.equal(w.calls.length, 1, 'no probe has run');
  t.equal((await containersOf(w, 'web')).length, 2, 'only the sandbox and the sidecar exist');
  hook.pass();
  (await w.call(1)).pass();
  await w.node.podUntil('web', 'is ready', isReady);
});
