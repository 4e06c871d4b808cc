/** The status of a pod as the API shows it, from its record. */

import t from 'tap';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { statusOf } from '../../../../../agents/node/pods/status/pod-status.ts';
import {
  statusAfterPatch,
  statusPatch,
} from '../../../../../agents/node/pods/status/status-patch.ts';
import {
  exit,
  exited,
  NOW,
  newRecord,
  pod,
  running,
  started,
  syncOnce,
  withContainer,
  withPhase,
} from '../support/records.ts';

const node = { hostIPs: ['192.0.2.1'] };
const show = (record: PodRecord, previous?: ReturnType<typeof statusOf>) =>
  statusOf(record, { node, previous }, NOW);
const conditions = (record: PodRecord) =>
  Object.fromEntries((show(record).conditions ?? []).map(({ type, status }) => [type, status]));

const over = (record: PodRecord, cause: 'completed' | 'failed' | 'deleted'): PodRecord => ({
  ...record,
  lifecycle: {
    kind: 'finished',
    cause,
    ...(cause === 'failed' ? { reason: 'DeadlineExceeded' } : {}),
  },
});

t.test('status: a new pod is Pending with ContainerCreating', async (t) => {
  const status = show(newRecord(pod(), NOW));
  t.match(status, { phase: 'Pending', hostIP: '192.0.2.1', qosClass: 'BestEffort' });
  t.notOk('podIP' in status);
  t.same(status.containerStatuses, [
    {
      name: 'main',
      image: 'app:1',
      imageID: '',
      state: { waiting: { reason: 'ContainerCreating' } },
      lastState: {},
      ready: false,
      restartCount: 0,
      started: false,
    },
  ]);
  t.same(conditions(newRecord(pod(), NOW)), {
    PodReadyToStartContainers: 'False',
    Initialized: 'True',
    Ready: 'False',
    ContainersReady: 'False',
    PodScheduled: 'True',
  });
});

t.test('status: main containers of a pod with init containers show PodInitializing', async (t) => {
  const record = started(pod({ initContainers: [{ name: 'first', image: 'app:1' }] }));
  const status = show(record);
  t.equal(status.containerStatuses?.[0]?.state?.waiting?.reason, 'PodInitializing');
  t.match(
    status.conditions?.find(({ type }) => type === 'Initialized'),
    { status: 'False', message: 'containers with incomplete status: [first]' },
  );
});

t.test('status: a running pod is Running, Ready, with its address', async (t) => {
  const record = { ...withPhase(started(), 'main', running()), initialized: true };
  const status = show(record);
  t.match(status, { phase: 'Running', podIP: '10.0.0.9', podIPs: [{ ip: '10.0.0.9' }] });
  t.match(status.containerStatuses?.[0], {
    containerID: 'docker://c1',
    ready: true,
    started: true,
  });
  t.equal(conditions(record)['Ready'], 'True');
});

t.test(
  'status: a container shows its image with the tag, its resources and its mounts',
  async (t) => {
    const mounts = [
      { name: 'a', mountPath: '/a' },
      { name: 'b', mountPath: '/b', readOnly: true },
    ];
    const container = { name: 'main', image: 'app', volumeMounts: mounts };
    const record = withPhase(started(pod({ containers: [container] })), 'main', running());
    t.match(show(record).containerStatuses?.[0], {
      image: 'app:latest',
      volumeMounts: [mounts[0], { ...mounts[1], recursiveReadOnly: 'Disabled' }],
    });
    t.strictSame(show(record).containerStatuses?.[0]?.resources, {});
  },
);

t.test('status: an init container is ready only after it has succeeded', async (t) => {
  const begun = started(pod({ initContainers: [{ name: 'first', image: 'app:1' }] }));
  const runs = withPhase(begun, 'first', running());
  t.equal(show(runs).initContainerStatuses?.[0]?.ready, false);
  const ended = withPhase(begun, 'first', exited(0));
  t.equal(show(ended).initContainerStatuses?.[0]?.ready, true);
});

t.test('status: a pod on the host network has the addresses of the node', async (t) => {
  const record = withPhase(started(pod({ hostNetwork: true })), 'main', running());
  t.match(show(record), { podIP: '192.0.2.1' });
});

t.test('status: a pod in a crash loop stays Running and shows its last run', async (t) => {
  const phase = {
    kind: 'waiting',
    reason: 'CrashLoopBackOff',
    message: 'back-off 10s',
    sinceMs: NOW,
    notBeforeMs: NOW,
  } as const;
  const base = withPhase(started(), 'main', phase, { everCreated: true, restartCount: 3 });
  const record = { ...withContainer(base, 'main', { last: exit(1) }), initialized: true };
  const status = show(record);
  t.equal(status.phase, 'Running');
  t.match(status.containerStatuses?.[0], {
    restartCount: 3,
    state: { waiting: { reason: 'CrashLoopBackOff', message: 'back-off 10s' } },
    lastState: { terminated: { exitCode: 1, reason: 'Error' } },
  });
});

t.test('status: a terminal pod is Succeeded or Failed by its exit codes', async (t) => {
  t.match(show(over(withPhase(started(), 'main', exited(0)), 'completed')), {
    phase: 'Succeeded',
  });
  t.match(show(over(withPhase(started(), 'main', exited(1)), 'completed')), { phase: 'Failed' });
  t.match(show(over(withPhase(started(), 'main', exited(0)), 'failed')), {
    phase: 'Failed',
    reason: 'DeadlineExceeded',
  });
});

t.test('status: a completed pod is not Ready, with reason PodCompleted', async (t) => {
  const status = show(over(withPhase(started(), 'main', exited(0)), 'completed'));
  t.match(
    status.conditions?.find(({ type }) => type === 'Ready'),
    { status: 'False', reason: 'PodCompleted' },
  );
});

t.test('status: readiness gates hold Ready back', async (t) => {
  const gated = pod({ readinessGates: [{ conditionType: 'example/lb' }] });
  const record = { ...withPhase(started(gated), 'main', running()), initialized: true };
  const of = (type: string) => show(record).conditions?.find((one) => one.type === type);
  t.match(of('ContainersReady'), { status: 'True' });
  t.match(of('Ready'), { status: 'False', reason: 'ReadinessGatesNotReady' });
});

t.test('status: lastTransitionTime stays until the condition changes', async (t) => {
  const record = { ...withPhase(started(), 'main', running()), initialized: true };
  const first = show(record);
  const later = statusOf(record, { node, previous: first }, NOW + 60_000);
  t.same(later.conditions, first.conditions);
  t.equal(statusPatch('uid-1', first, later), undefined);
});

t.test('status: a patch has the changed fields and nulls the removed ones', async (t) => {
  const before = show(started());
  const after = show({ ...withPhase(started(), 'main', running()), initialized: true }, before);
  const patch = statusPatch('uid-1', before, after) as {
    metadata: object;
    status: Record<string, unknown>;
  };
  t.same(patch.metadata, { uid: 'uid-1' });
  t.same(Object.keys(patch.status).sort(), ['conditions', 'containerStatuses', 'phase']);
  t.match(patch.status['conditions'], [
    { type: 'Ready', status: 'True', reason: null, message: null },
    { type: 'ContainersReady', status: 'True', reason: null, message: null },
  ]);
  t.equal(statusPatch('uid-1', statusAfterPatch(before, after), after), undefined);
});

t.test('status: a new pod IP replaces the old one', async (t) => {
  const record = withPhase(started(), 'main', running());
  const before = show(record);
  const moved: PodRecord = {
    ...record,
    sandbox: { kind: 'ready', id: 'box2', attempt: 1, ips: ['10.0.0.10'] },
  };
  const patch = statusPatch('uid-1', before, show(moved, before)) as {
    status: { podIPs: unknown };
  };
  t.same(patch.status.podIPs, [{ $patch: 'replace' }, { ip: '10.0.0.10' }]);
});

t.test('status: containers after a failed init container stay waiting', async (t) => {
  const initContainers = ['one', 'two'].map((name) => ({ name, image: 'app:1' }));
  const failed = withPhase(started(pod({ initContainers })), 'one', exited(1));
  const ending: PodRecord = {
    ...failed,
    sandbox: { kind: 'removed', ips: [] },
    volumes: { kind: 'released' },
    lifecycle: { kind: 'stopping', cause: 'completed', deadlineMs: NOW },
  };
  const waiting = { state: { waiting: { reason: 'PodInitializing' } } };
  const status = show(syncOnce(ending).record);
  t.match(status, {
    phase: 'Failed',
    containerStatuses: [waiting],
    initContainerStatuses: [{ state: { terminated: { exitCode: 1 } } }, waiting],
  });
  const lost = show(syncOnce({ ...ending, initialized: true }).record);
  t.match(lost.containerStatuses, [
    { state: { terminated: { reason: 'ContainerStatusUnknown' } } },
  ]);
});

t.test('status: a pod with hostUsers false says why it cannot start', async (t) => {
  const record = newRecord(pod({ hostUsers: false }), NOW);
  const status = statusOf(record, { node: { hostIPs: [] }, previous: undefined }, NOW);
  const message = /^spec\.hostUsers: false is not supported/;
  t.match(status.conditions?.[0], { type: 'PodReadyToStartContainers', status: 'False', message });
  t.match(status.containerStatuses?.[0]?.state?.waiting, { reason: 'ContainerCreating', message });
});

t.test('status: each condition has the generation that it was computed for', async (t) => {
  const at = (generation: number) => show(newRecord(pod({}, { generation }), NOW));
  const patch = statusPatch('uid-1', at(1), at(2)) as { status: ReturnType<typeof at> };
  const generations = patch.status.conditions?.map(({ observedGeneration }) => observedGeneration);
  t.strictSame(generations, [2, 2, 2, 2, 2]);
});

t.test('status: no patch tries to clear an observedGeneration, which the API keeps', async (t) => {
  const own = show(newRecord(pod(), NOW));
  const conditions = own.conditions?.map((one) => ({ ...one, observedGeneration: 1 }));
  t.equal(statusPatch('uid-1', { ...own, observedGeneration: 1, conditions }, own), undefined);
});
