/** Containers that have ended or start slowly: whose fault it is, and from when it counts. */

import t, { type Test } from 'tap';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import type { PodSpec } from '../../../../src/resources/generated/kinds.ts';
import { inDefault, Scene } from './harness.ts';
import { create, patch } from './steps.ts';
import { deploy, podSpec } from './workload-support.ts';

/** The Deployment and Service `web`, a day old, with one pod whose status the test writes. */
async function start(test: Test, spec: PodSpec = podSpec()) {
  const scene = await Scene.start(test);
  await deploy(scene, spec);
  await create(scene, 'Service', 'web', {
    spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  await scene.settle(() => scene.explain(inDefault('Deployment', 'web'))?.reason === 'Ready');
  scene.nodes.stop();
  scene.laterMs = 86_400_000;
  const pod = inDefault('Pod', scene.cluster.list('Pod')[0]?.metadata.name ?? '');
  const ago = (seconds: number) => isoSeconds(scene.context.nowMs - seconds * 1000);
  const ended = (exitCode: number, reason = 'Error', ranS = 60) => ({
    terminated: { exitCode, reason, startedAt: ago(40 + ranS), finishedAt: ago(40) },
  });
  async function report(
    container: object,
    { unreadyS = 0, sandboxS = 9000, phase = 'Running' } = {},
  ) {
    const ready = unreadyS === 0;
    const main = { name: 'main', image: 'i', imageID: '', restartCount: 5, ready };
    const containerStatuses = [
      { ...main, state: { running: { startedAt: ago(5) } }, ...container },
    ];
    const conditions = [
      { type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: ago(unreadyS) },
      { type: 'PodReadyToStartContainers', status: 'True', lastTransitionTime: ago(sandboxS) },
    ];
    await patch(scene, 'Pod', pod.name, { status: { phase, conditions, containerStatuses } });
    return scene.explain(pod);
  }
  const service = () => scene.explain(inDefault('Service', 'web'));
  return { scene, pod, ago, ended, report, service };
}

t.test('why: a program is not blamed for the end of its machine', async (t) => {
  const { ended, report } = await start(t);
  const [blamed, excused] = [{ reason: 'ContainerFailed' }, { severity: 'ok' }];
  t.match(await report({ lastState: ended(255) }), { ...blamed, severity: 'error' });
  t.match(await report({ lastState: ended(255, 'Unknown') }), excused);
  for (const code of [0, 137, 143, 255])
    t.match(await report({ lastState: ended(code) }, { sandboxS: 10 }), excused, `${code}`);
  t.match(await report({ lastState: ended(1) }, { sandboxS: 10 }), blamed);
  t.match(await report({ lastState: ended(1, 'Error', 3600) }), { severity: 'warning' }, 'no loop');
  const dead = { state: ended(255, 'Unknown') };
  t.match(await report(dead, { unreadyS: 20 }), { reason: 'Starting' });
  t.match(await report(dead, { unreadyS: 700 }), { reason: 'SlowStart' });
  t.match(await report(dead, { unreadyS: 20, phase: 'Failed' }), {
    reason: 'ContainerInterrupted',
  });
});

t.test('why: a container that was killed for a lost mount waits for that mount', async (t) => {
  const { scene, pod, ago, ended, report, service } = await start(t);
  const involvedObject = { ...pod, fieldPath: 'spec.containers{main}' };
  const event = (name: string, reason: string, agoS: number, message: string) =>
    create(scene, 'Event', name, { involvedObject, reason, message, lastTimestamp: ago(agoS) });
  const failure = 'MountVolume.SetUp failed for volume "data" : it is gone';
  await event('kill', 'Killing', 41, 'Stopping container main');
  await event('old', 'FailedMount', 500, failure);
  const killed = () => report({ state: ended(137) }, { unreadyS: 40 });
  t.match(await killed(), { reason: 'Starting' }, 'that failure was before its last run');
  await event('new', 'FailedMount', 20, failure);
  t.match(await killed(), { severity: 'error', cause: /volume data cannot be mounted/ });
  t.match(service(), { severity: 'error', reason: 'MountFailed' });
  t.match(await report({ lastState: ended(137) }), { reason: 'Running' });
});

t.test('why: a young pod does not hide that its Service has long had none ready', async (t) => {
  const { scene, report, service } = await start(t);
  await report({}, { unreadyS: 5 });
  t.match(service(), { reason: 'PodsStarting' });
  // By the cluster's clock the Deployment becomes unavailable a day before the question.
  await scene.cluster.pass(500);
  t.match(service(), { severity: 'error', reason: 'SlowStart' });
});

t.test('why: a start within the time of its startup probe is no outage', async (t) => {
  const readinessProbe = { tcpSocket: { port: 80 } };
  const startupProbe = { ...readinessProbe, failureThreshold: 90 };
  const { scene, ago, report, service } = await start(t, podSpec({ startupProbe, readinessProbe }));
  scene.mayRead = ({ kind }) => kind !== 'Deployment';
  const state = { running: { startedAt: ago(700) } };
  for (const started of [false, true])
    t.match(await report({ state, started }, { unreadyS: 700 }), { reason: 'Starting' });
  t.match(service(), { severity: 'warning' });
  await report({}, { unreadyS: 940 });
  t.match(service(), { severity: 'error' });
});

t.test('why: a pod that waits for memory says so', async (t) => {
  const { scene, pod, report } = await start(t);
  const waiting = { restartCount: 0, state: { waiting: { reason: 'ContainerCreating' } } };
  const cause = async () => (await report(waiting, { unreadyS: 20, phase: 'Pending' }))?.cause;
  t.match(await cause(), /container main is being created/);
  await create(scene, 'Event', 'waits', {
    involvedObject: pod,
    reason: 'WaitingForMemory',
    message: 'Less than 128 MiB are available',
  });
  await scene.cluster.pass(10);
  t.match(await cause(), /memory is short, so it waits for terminating pods/);
});
