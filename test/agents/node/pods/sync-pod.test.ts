/** One pass of `syncPod`, as tables: a record and the actions that follow. */

import t from 'tap';
import type { Container, Pod } from '../../../../agents/common/kinds.ts';
import { limitsOf } from '../../../../agents/node/pods/common/resources.ts';
import { crashBackoffOf } from '../../../../agents/node/pods/containers/backoffs.ts';
import type { ContainerRecord, Resize } from '../../../../agents/node/pods/state/containers.ts';
import type { PodAction } from '../../../../agents/node/pods/state/protocol.ts';
import type { PodRecord } from '../../../../agents/node/pods/state/record.ts';
import {
  exit,
  exited,
  NOW,
  newRecord,
  pod,
  reduceFrom,
  running,
  started,
  summarize,
  syncOnce,
  withBackoff,
  withContainer,
  withPhase,
} from './support/records.ts';

/** The actions in short: `start-container main`. */
function steps(record: PodRecord, nowMs = NOW): string[] {
  return summarize(syncOnce(record, nowMs).actions);
}

const withInit = pod({
  initContainers: [
    { name: 'first', image: 'app:1' },
    { name: 'proxy', image: 'app:1', restartPolicy: 'Always' },
    { name: 'second', image: 'app:1' },
  ],
});

const deleted = (of: Pod): Pod => ({
  ...of,
  metadata: { ...of.metadata, deletionTimestamp: 'now', deletionGracePeriodSeconds: 7 },
});

const ending = { kind: 'stopping', cause: 'deleted', deadlineMs: NOW + 5_000 } as const;
const stopping = (record: PodRecord): PodRecord => ({ ...record, lifecycle: ending });

/** A sidecar with a preStop hook beside the main container. */
const hooked = pod({
  initContainers: [
    {
      name: 'proxy',
      image: 'app:1',
      restartPolicy: 'Always',
      lifecycle: { preStop: { sleep: { seconds: 1 } } },
    },
  ],
});

const fresh = newRecord(pod(), NOW);
const volumesReady: PodRecord = { ...fresh, volumes: { kind: 'ready' } };
const never = (spec: Partial<Pod['spec']> = {}) => pod({ restartPolicy: 'Never', ...spec });
const onFailure = pod({ restartPolicy: 'OnFailure' });
const two = never({
  containers: [
    { name: 'main', image: 'app:1' },
    { name: 'other', image: 'app:1' },
  ],
});

/** A pod whose container has a restart policy of its own. */
function ownPolicy(
  restartPolicy: string,
  restartPolicyRules: Container['restartPolicyRules'] = [],
  ofPod = 'Never',
): Pod {
  const containers = [{ name: 'main', image: 'app:1', restartPolicy, restartPolicyRules }];
  return pod({ restartPolicy: ofPod, containers });
}

const onExit = (operator: string, code: number) => ({
  action: 'Restart',
  exitCodes: { operator, values: [code] },
});

/** A container whose CPU limit was raised from 500m to 1. */
function resized(
  more: Partial<ContainerRecord> = {},
  resizePolicy: Container['resizePolicy'] = [],
): PodRecord {
  const container = (cpu: string) => ({
    name: 'main',
    image: 'app:1',
    resources: { limits: { cpu } },
  });
  const containers = [{ ...container('1'), resizePolicy }];
  const limits = limitsOf(container('500m'));
  return withPhase(started(pod({ containers })), 'main', running(), { limits, ...more });
}

function refused(notBeforeMs: number): Resize {
  const limits = limitsOf({ name: 'main', resources: { limits: { cpu: '1' } } });
  return { kind: 'failed', limits, message: 'no', notBeforeMs };
}

const table: readonly [claim: string, record: PodRecord, expected: readonly string[]][] = [
  ['volumes come first', fresh, ['mount-volumes']],
  ['no action while volumes are mounting', { ...fresh, volumes: { kind: 'mounting' } }, []],
  ['the sandbox is created after the volumes', volumesReady, ['create-sandbox']],
  [
    'no action while the sandbox is being created',
    { ...volumesReady, sandbox: { kind: 'creating', attempt: 0 } },
    [],
  ],
  ['the container starts after the sandbox', started(), ['start-container main']],
  ['no action while the container starts', withPhase(started(), 'main', { kind: 'starting' }), []],
  ['no action while the container runs', withPhase(started(), 'main', running()), []],
  ['the first init container alone', started(withInit), ['start-container first']],
  [
    'a sidecar after the init container before it',
    withPhase(started(withInit), 'first', exited(0)),
    ['start-container proxy'],
  ],
  [
    'the next init container once the sidecar has started',
    withPhase(withPhase(started(withInit), 'first', exited(0)), 'proxy', running()),
    ['start-container second'],
  ],
  [
    'an init container that failed is tried again',
    withPhase(started(withInit), 'first', exited(1)),
    ['start-container first'],
  ],
  [
    'the main container starts after all init containers',
    ['first', 'second'].reduce(
      (record, name) => withPhase(record, name, exited(0)),
      withPhase(started(withInit), 'proxy', running()),
    ),
    ['start-container main'],
  ],
  [
    'Always: exit 0 runs again at once the first time',
    withPhase(started(), 'main', exited(0)),
    ['start-container main'],
  ],
  [
    'Always: the second exit waits',
    withBackoff(withPhase(started(), 'main', exited(1)), { delayMs: 10_000, setAtMs: NOW - 5_000 }),
    ['back-off main'],
  ],
  [
    'OnFailure: exit 0 ends the pod',
    withPhase(started(onFailure), 'main', exited(0)),
    ['stop-pod'],
  ],
  [
    'OnFailure: another code runs again',
    withPhase(started(onFailure), 'main', exited(2)),
    ['start-container main'],
  ],
  [
    'a container’s restartPolicy Always overrides the pod’s Never',
    withPhase(started(ownPolicy('Always')), 'main', exited(0)),
    ['start-container main'],
  ],
  [
    'a container’s restartPolicy Never overrides the pod’s Always',
    withPhase(started(ownPolicy('Never', [], 'Always')), 'main', exited(1)),
    ['stop-pod'],
  ],
  [
    'restartPolicyRules: In restarts for a listed exit code',
    withPhase(started(ownPolicy('Never', [onExit('In', 42)])), 'main', exited(42)),
    ['start-container main'],
  ],
  [
    'restartPolicyRules: In ignores other exit codes',
    withPhase(started(ownPolicy('Never', [onExit('In', 42)])), 'main', exited(1)),
    ['stop-pod'],
  ],
  [
    'restartPolicyRules: NotIn restarts for other exit codes',
    withPhase(started(ownPolicy('Never', [onExit('NotIn', 42)])), 'main', exited(1)),
    ['start-container main'],
  ],
  [
    'an init container that must not restart ends the pod',
    withPhase(
      started(pod({ initContainers: [{ name: 'first', image: 'a:1', restartPolicy: 'Never' }] })),
      'first',
      exited(1),
    ),
    ['stop-pod'],
  ],
  ['Never: any exit ends the pod', withPhase(started(never()), 'main', exited(2)), ['stop-pod']],
  [
    'Never: the pod goes on while one container runs',
    withPhase(withPhase(started(two), 'main', exited(0)), 'other', running()),
    [],
  ],
  [
    'Never: a failed init container ends the pod',
    withPhase(
      started(never({ initContainers: [{ name: 'first', image: 'app:1' }] })),
      'first',
      exited(1),
    ),
    ['stop-pod'],
  ],
  [
    'a changed image stops the container',
    withPhase(started(), 'main', running(), { hash: 'older' }),
    ['stop-container main'],
  ],
  ['changed limits resize the container', resized(), ['resize-container main']],
  ['no action during a resize', resized({ resize: { kind: 'in-progress' } }), []],
  ['a failed resize backs off', resized({ resize: refused(NOW + 1) }), []],
  ['a failed resize is retried', resized({ resize: refused(NOW) }), ['resize-container main']],
  [
    'resizePolicy RestartContainer stops the container',
    resized({}, [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }]),
    ['stop-container main'],
  ],
  [
    'resizePolicy applies per resource',
    resized({}, [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }]),
    ['resize-container main'],
  ],
  [
    'the containers of a lost sandbox are stopped',
    withPhase(
      { ...started(), sandbox: { kind: 'lost', id: 'box', attempt: 0, ips: [], notBeforeMs: 0 } },
      'main',
      running(),
    ),
    ['stop-container main'],
  ],
  [
    'a lost sandbox is removed after its containers exit',
    withPhase(
      { ...started(), sandbox: { kind: 'lost', id: 'box', attempt: 0, ips: [], notBeforeMs: 0 } },
      'main',
      exited(137),
    ),
    ['remove-sandbox'],
  ],
  ['a deletion stops the pod', withPhase(started(deleted(pod())), 'main', running()), ['stop-pod']],
  [
    'termination stops the containers',
    withPhase(stopping(started()), 'main', running()),
    ['stop-container main'],
  ],
  [
    'main containers stop before sidecars',
    withPhase(withPhase(stopping(started(withInit)), 'proxy', running()), 'main', running()),
    ['stop-container main'],
  ],
  [
    'a sidecar stops after the main containers exit',
    withPhase(withPhase(stopping(started(withInit)), 'proxy', running()), 'main', exited(0)),
    ['stop-container proxy'],
  ],
  [
    'a sidecar’s preStop hook starts with the termination',
    withPhase(withPhase(stopping(started(hooked)), 'proxy', running()), 'main', running()),
    ['stop-container main', 'pre-stop proxy'],
  ],
  [
    'a sidecar is not stopped during its preStop hook',
    withPhase(stopping(started(hooked)), 'proxy', { ...running(), preStop: 'in-progress' }),
    [],
  ],
  [
    'the grace period limits a sidecar’s preStop hook',
    withPhase(
      { ...stopping(started(hooked)), lifecycle: { ...ending, deadlineMs: NOW } },
      'proxy',
      { ...running(), preStop: 'in-progress' },
    ),
    ['stop-container proxy'],
  ],
  [
    'termination waits for a start in progress',
    withPhase(stopping(started()), 'main', { kind: 'starting' }),
    [],
  ],
  [
    'the sandbox is removed after the containers',
    withPhase(stopping(started()), 'main', exited(0)),
    ['remove-sandbox'],
  ],
  [
    'volumes are released after the sandbox',
    { ...stopping(started()), sandbox: { kind: 'removed', ips: [] } },
    ['release-volumes'],
  ],
  [
    'the pod finishes after its volumes are released',
    {
      ...stopping(started()),
      sandbox: { kind: 'removed', ips: [] },
      volumes: { kind: 'released' },
    },
    ['finish-pod'],
  ],
  [
    'a finished pod stays until it is deleted',
    { ...started(), lifecycle: { kind: 'finished', cause: 'completed' } },
    [],
  ],
  [
    'a finished pod that is deleted leaves the API',
    { ...started(deleted(pod())), lifecycle: { kind: 'finished', cause: 'completed' } },
    ['delete-object'],
  ],
  [
    'a finished pod that is gone from the API is cleaned up',
    { ...started(), lifecycle: { kind: 'finished', cause: 'vanished' } },
    ['clean-up'],
  ],
  [
    'a pod waiting for its volumes can be deleted',
    { ...newRecord(deleted(pod()), NOW), volumes: { kind: 'absent', notBeforeMs: NOW + 60_000 } },
    ['stop-pod'],
  ],
];

for (const [claim, record, expected] of table) {
  t.test(`sync: ${claim}`, async (t) => {
    t.same(steps(record), expected);
  });
}

t.test('sync: an action in progress is not repeated', async (t) => {
  for (const [claim, record] of table) {
    const next = syncOnce(record, NOW).record;
    for (const again of syncOnce(next, NOW).actions) {
      const twice = syncOnce(record, NOW).actions.some((first) => same(first, again));
      t.notOk(twice, `${claim}: ${again.kind}`);
    }
  }
});

t.test('sync: a sidecar gets two seconds after the grace period has expired', async (t) => {
  const late = { ...ending, deadlineMs: NOW - 1 };
  const record = { ...withPhase(started(withInit), 'proxy', running()), lifecycle: late };
  t.match(syncOnce(record, NOW).actions, [
    { kind: 'stop-container', name: 'proxy', graceMs: 2_000 },
  ]);
});

t.test('sync: deletionGracePeriodSeconds sets the deadline', async (t) => {
  const record = withPhase(started(deleted(pod())), 'main', running());
  const [action] = syncOnce(record, NOW).actions;
  t.match(action, { kind: 'stop-pod', cause: 'deleted', deadlineMs: NOW + 7_000 });
});

t.test('sync: activeDeadlineSeconds requeues, then fails the pod', async (t) => {
  const record = withPhase(started(pod({ activeDeadlineSeconds: 60 })), 'main', running());
  t.equal(syncOnce(record, NOW).wakeAtMs, NOW + 60_000);
  const [action] = syncOnce(record, NOW + 60_000).actions;
  t.match(action, { kind: 'stop-pod', cause: 'failed', reason: 'DeadlineExceeded' });
});

t.test('sync: CrashLoopBackOff counts from the exit, doubles and resets', async (t) => {
  let record = withPhase(started(), 'main', exited(1));
  const delays: number[] = [];
  let nowMs = NOW;
  for (let run = 0; run < 8; run++) {
    record = withPhase(record, 'main', {
      kind: 'exited',
      exit: { ...exit(1), finishedAtMs: nowMs },
    });
    const first = syncOnce(record, nowMs);
    const phase = first.record.containers.get('main')?.phase;
    if (first.actions[0]?.kind === 'back-off' && phase?.kind === 'waiting') {
      delays.push(phase.notBeforeMs - nowMs);
      record = first.record;
      t.equal(syncOnce(record, nowMs).wakeAtMs, phase.notBeforeMs);
      nowMs = phase.notBeforeMs;
    } else delays.push(0);
    const start = syncOnce(record, nowMs);
    t.match(start.actions, [{ kind: 'start-container', restartCount: run + 1 }]);
    record = start.record;
    record = withContainer(record, 'main', { restartCount: run + 1 });
    nowMs += 1_000;
  }
  t.same(delays, [0, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
  const late = nowMs + 601_000;
  record = withPhase(record, 'main', { kind: 'exited', exit: { ...exit(1), finishedAtMs: late } });
  t.same(steps(record, late), ['start-container main']);
  t.match(crashBackoffOf(syncOnce(record, late).record, 'main'), { delayMs: 10_000 });
});

t.test('sync: a force deletion caps the grace period at two seconds', async (t) => {
  const patient = pod({ terminationGracePeriodSeconds: 300 });
  const active = forceDelete(withPhase(started(patient), 'main', running()), NOW);
  t.match(active.lifecycle, { kind: 'stopping', cause: 'vanished', deadlineMs: NOW + 2_000 });
  const halfway = forceDelete(
    {
      ...withPhase(started(patient), 'main', {
        kind: 'stopping',
        id: 'c1',
        startedAtMs: NOW,
        ready: true,
        deadlineMs: NOW + 290_000,
        killed: false,
      }),
      lifecycle: { kind: 'stopping', cause: 'deleted', deadlineMs: NOW + 290_000 },
    },
    NOW,
  );
  t.match(halfway.lifecycle, { cause: 'vanished', deadlineMs: NOW + 2_000 });
  t.match(halfway.containers.get('main')?.phase, { deadlineMs: NOW + 2_000 });
  const hasty = forceDelete(started(pod({ terminationGracePeriodSeconds: 0 })), NOW);
  t.match(hasty.lifecycle, { deadlineMs: NOW });
});

t.test('sync: SIGKILL follows if the runtime does not stop a container in time', async (t) => {
  const phase = {
    kind: 'stopping',
    id: 'c1',
    startedAtMs: NOW,
    ready: true,
    deadlineMs: NOW,
    killed: false,
  } as const;
  const record = withPhase(stopping(started()), 'main', phase);
  const { actions, wakeAtMs } = syncOnce(record, NOW);
  t.same(actions, []);
  t.same(steps(record, wakeAtMs), ['kill-container main']);
  const killed = withPhase(record, 'main', { ...phase, killed: true });
  t.same(steps(killed, wakeAtMs), []);
});

t.test('sync: ErrImagePull turns into ImagePullBackOff while the delay runs', async (t) => {
  const phase = {
    kind: 'waiting',
    reason: 'ErrImagePull',
    message: 'no such image',
    sinceMs: NOW,
    notBeforeMs: NOW + 10_000,
  } as const;
  let record = withPhase(started(), 'main', phase);
  const { wakeAtMs = 0 } = syncOnce(record, NOW);
  const [action] = syncOnce(record, wakeAtMs).actions;
  t.match(action, { kind: 'image-back-off', name: 'main' });
  record = syncOnce(record, wakeAtMs).record;
  t.match(record.containers.get('main')?.phase, {
    reason: 'ImagePullBackOff',
    message: 'Back-off pulling image "app:1": ErrImagePull: no such image',
  });
  t.same(steps(record, NOW + 10_000), ['start-container main']);
});

function same(a: PodAction, b: PodAction): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function forceDelete(record: PodRecord, nowMs: number): PodRecord {
  return reduceFrom(record, { kind: 'pod-vanished' }, nowMs).record;
}
