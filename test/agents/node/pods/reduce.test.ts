/** `reduce` on its own: messages in, record and actions out. No actor, clock or runtime. */

import t from 'tap';
import { LABEL } from '../../../../agents/node/pods/common/labels.ts';
import { hashOf } from '../../../../agents/node/pods/common/pod-spec.ts';
import { limitsOf } from '../../../../agents/node/pods/common/resources.ts';
import type { ContainersStep } from '../../../../agents/node/pods/containers/container-state.ts';
import { RESTART_BACKOFF_DEFAULTS } from '../../../../agents/node/pods/containers/restart-policy.ts';
import type { AdoptedPod } from '../../../../agents/node/pods/lifecycle/adopt.ts';
import {
  initialRecord,
  type ReducedRecord,
  type Reduction,
  reduce,
} from '../../../../agents/node/pods/reduce.ts';
import type { Volumes } from '../../../../agents/node/pods/state/pod.ts';
import type { RecordMessage } from '../../../../agents/node/pods/state/protocol.ts';
import { runStep } from '../../../../agents/node/pods/state/step.ts';
import { onVolumeSourcesChanged } from '../../../../agents/node/pods/volumes/volumes-state.ts';
import {
  exit,
  NOW,
  newRecord,
  pod,
  reduceFrom,
  started,
  summarize,
  withPhase,
} from './support/records.ts';

const SYNC = { kind: 'sync' } as const;
const MOUNTED = { kind: 'volumes-set-up', result: { kind: 'ready' } } as const;
const MOUNT_FAILED = {
  kind: 'volumes-set-up',
  result: { kind: 'failed', messages: ['no such Secret'] },
} as const;
const CREATED = {
  kind: 'sandbox-created',
  created: { id: 'box', ips: ['10.0.0.9'] },
  attempt: 0,
} as const;
const LABELS = { [LABEL.podUid]: 'uid-1', [LABEL.podName]: 'web', [LABEL.podNamespace]: 'default' };
const RUN = {
  id: 'c1',
  startedAtMs: NOW,
  imageId: '',
  hash: hashOf({ name: 'main', image: 'app:1' }),
};

const hasStarted = (name = 'main', id = 'c1'): RecordMessage => ({
  kind: 'start-finished',
  name,
  restartCount: 0,
  outcome: { ...RUN, kind: 'running', id, hash: hashOf({ name, image: 'app:1' }) },
});
const hasExited = (code: number, name = 'main', id = 'c1'): RecordMessage => ({
  kind: 'container-exited',
  name,
  exit: exit(code, 0, id),
});
const died = (id: string): RecordMessage => ({
  kind: 'container-event',
  event: { kind: 'exited', id, labels: LABELS },
});
const relisted = (...ids: string[]): RecordMessage => ({
  kind: 'relisted',
  reconnected: false,
  containers: ids.map((id) => ({ id, labels: LABELS, state: 'running', createdAtMs: NOW })),
});
const deleted = (deletionGracePeriodSeconds: number): RecordMessage => ({
  kind: 'pod-changed',
  pod: pod({}, { deletionTimestamp: 'now', deletionGracePeriodSeconds }),
});
const TO_RUNNING = [SYNC, MOUNTED, CREATED, hasStarted()];

/** A new pod after `history`. `send` returns the actions of one more message. */
function podAfter(history: readonly RecordMessage[], of = pod()) {
  let last: Reduction = { record: newRecord(of, NOW), actions: [], wakeAtMs: undefined };
  const send = (message: RecordMessage, nowMs = NOW): string[] => {
    last = reduce(last.record, message, nowMs);
    return summarize(last.actions);
  };
  for (const message of history) send(message);
  return { send, last: () => last };
}

t.test('reduce: a pod is set up in order and torn down in reverse', async (t) => {
  const { send } = podAfter([]);
  t.same(send(SYNC), ['mount-volumes']);
  t.same(send(MOUNTED), ['create-sandbox']);
  t.same(send(CREATED), ['start-container main']);
  t.same(send(hasStarted()), []);
  t.same(send(deleted(30)), ['save-checkpoint', 'stop-pod', 'stop-container main']);
  t.same(send(hasExited(0)), ['remove-sandbox']);
  t.same(send({ kind: 'sandbox-removed' }), ['release-volumes']);
  t.same(send({ kind: 'volumes-released' }), ['finish-pod', 'delete-object']);
  t.same(send({ kind: 'pod-vanished' }), ['clean-up']);
});

t.test('reduce: the periodic refresh writes no files into released volumes', async (t) => {
  const due = { kind: 'volumes-refresh-due' } as const;
  const { send } = podAfter([...TO_RUNNING, deleted(30)]);
  t.same(send(due), ['refresh-volumes'], 'a container that is stopping still needs its token');
  send(hasExited(0));
  send({ kind: 'sandbox-removed' });
  t.same(send(due), []);
  send({ kind: 'volumes-released' });
  t.same(send(due), []);
});

t.test('reduce: it is pure, and a second sync returns the same record', async (t) => {
  let record = newRecord(pod(), NOW);
  for (const message of [...TO_RUNNING, died('box'), deleted(30), hasExited(1)]) {
    const copy = structuredClone(record);
    const result = reduce(record, message, NOW);
    t.strictSame(record, copy, message.kind);
    t.strictSame(reduce(record, message, NOW), result);
    record = result.record;
    t.equal(reduce(record, SYNC, NOW).record, record);
  }
});

t.test('reduce: mount failures back off exponentially, unless a source changed', async (t) => {
  const { send, last } = podAfter([SYNC]);
  t.same(send(MOUNT_FAILED), ['event FailedMount']);
  t.same(send(SYNC, NOW + 499), []);
  t.same(send(SYNC, NOW + 500), ['mount-volumes']);
  send(MOUNT_FAILED, NOW + 500);
  t.equal(last().wakeAtMs, NOW + 1_500);
  send(SYNC, NOW + 1_500);
  send({ kind: 'objects-changed' }, NOW + 1_500);
  t.same(send(MOUNT_FAILED, NOW + 1_500), ['event FailedMount', 'mount-volumes']);
});

t.test('reduce: a mount cancelled by a deletion records no event', async (t) => {
  t.same(podAfter([SYNC, deleted(30)]).send(MOUNT_FAILED), ['release-volumes']);
});

t.test('reduce: a failed sandbox backs off until the runtime reconnects', async (t) => {
  const { send, last } = podAfter([SYNC, MOUNTED]);
  t.same(send({ kind: 'sandbox-create-failed', failure: 'down', attempt: 0 }), [
    'event FailedCreatePodSandBox',
  ]);
  t.equal(last().wakeAtMs, NOW + 1_000);
  t.same(send(relisted()), []);
  send({ kind: 'relisted', containers: [], reconnected: true });
  t.same(last().actions, [{ kind: 'create-sandbox', attempt: 1 }]);
});

t.test('reduce: a new sandbox runs the init containers again', async (t) => {
  const { send } = podAfter(
    [SYNC, MOUNTED, CREATED, hasStarted('init', 'i1'), hasExited(0, 'init', 'i1'), hasStarted()],
    pod({ initContainers: [{ name: 'init', image: 'app:1' }] }),
  );
  t.same(send(died('box')), ['event SandboxChanged', 'stop-container main']);
  t.same(send(hasExited(137)), ['remove-sandbox']);
  t.same(send({ kind: 'sandbox-removed' }), ['create-sandbox']);
  t.same(send(CREATED), ['start-container init']);
});

t.test('reduce: an exit event that overtakes its start is not lost', async (t) => {
  const { send } = podAfter([SYNC, MOUNTED, CREATED, died('c1')]);
  t.same(send(hasStarted()), ['inspect-exit main']);
});

t.test('reduce: the exit of an earlier run is ignored', async (t) => {
  const { send } = podAfter([...TO_RUNNING, hasExited(1), hasStarted('main', 'c2')]);
  t.same(send(hasExited(1)), []);
  t.same(send(hasExited(1, 'main', 'c2')), ['remove-container', 'back-off main']);
});

t.test('reduce: a relist removes unknown containers, but not during a start', async (t) => {
  const { send } = podAfter([SYNC, MOUNTED, CREATED]);
  t.same(send(relisted('box', 'c1')), []);
  send(hasStarted());
  t.same(send(relisted('box', 'c1')), []);
  t.same(send(relisted('box', 'other')), ['inspect-exit main', 'remove-container']);
});

t.test('reduce: a list from before the sandbox does not restart the pod', async (t) => {
  const { send } = podAfter(TO_RUNNING);
  t.same(send(relisted()), ['inspect-sandbox', 'inspect-exit main']);
  t.same(send({ kind: 'sandbox-exited', id: 'earlier-box' }), []);
  t.same(send({ kind: 'sandbox-exited', id: 'box' }), [
    'event SandboxChanged',
    'stop-container main',
  ]);
});

t.test('reduce: a second deletion shortens the grace period and never extends it', async (t) => {
  const { send } = podAfter([...TO_RUNNING, deleted(300), deleted(5), deleted(60)]);
  t.same(send(SYNC, NOW + 6_999), []);
  t.same(send(SYNC, NOW + 7_000), ['kill-container main']);
});

t.test('reduce: an evicted pod is checkpointed as Failed even after exit 0', async (t) => {
  const order = { message: 'low on memory', graceSeconds: 0, disruption: true };
  const { send, last } = podAfter([
    ...TO_RUNNING,
    { kind: 'evicted', order },
    hasExited(0),
    { kind: 'sandbox-removed' },
  ]);
  send({ kind: 'volumes-released' });
  t.same(last().actions, [{ kind: 'finish-pod', phase: 'Failed' }]);
  t.match(last().record, { disruption: 'low on memory', lifecycle: { reason: 'Evicted' } });
});

t.test('reduce: a rejected pod mounts and starts nothing', async (t) => {
  const rejection = { reason: 'OutOfcpu', message: 'full' };
  t.same(podAfter([]).send({ kind: 'rejected', rejection }), ['stop-pod', 'release-volumes']);
});

t.test('reduce: an adopted container keeps running', async (t) => {
  const limits = limitsOf({ name: 'main' });
  const adopted: AdoptedPod = {
    sandbox: { state: { kind: 'ready', attempt: 0, ...CREATED.created }, createdAtMs: NOW },
    containers: [
      { ...RUN, name: 'main', restartCount: 3, limits, exit: undefined, last: undefined },
    ],
  };
  const first = initialRecord(pod(), { restartBackoff: RESTART_BACKOFF_DEFAULTS, adopted }, NOW);
  const { record, actions } = reduce(reduce(first, SYNC, NOW).record, MOUNTED, NOW);
  t.same(actions, []);
  t.match(record.containers.get('main'), { restartCount: 3, phase: { id: 'c1', ready: true } });
});

t.test('objects-changed: a mount is retried now, or when the current attempt fails', async (t) => {
  const cases: [before: Volumes, after: Volumes][] = [
    [
      { kind: 'absent', notBeforeMs: NOW },
      { kind: 'absent', notBeforeMs: 0 },
    ],
    [{ kind: 'mounting' }, { kind: 'mounting', changed: true }],
    [{ kind: 'ready' }, { kind: 'ready' }],
    [{ kind: 'released' }, { kind: 'released' }],
  ];
  for (const [before, after] of cases) {
    const record = { ...newRecord(pod(), NOW), volumes: before };
    t.same(runStep(record, NOW, (step) => onVolumeSourcesChanged(step)).record.volumes, after);
  }
});

t.test('objects-changed: a container that lacked an object or this image starts', async (t) => {
  const due = (reason: string, images: string[] = []) => {
    const waiting = { kind: 'waiting', reason, sinceMs: 0, notBeforeMs: NOW } as const;
    const { actions } = reduceFrom(
      withPhase(started(), 'main', waiting),
      { kind: 'objects-changed', images },
      NOW - 1,
    );
    return summarize(actions).includes('start-container main');
  };
  t.equal(due('CreateContainerConfigError'), true);
  t.equal(due('CrashLoopBackOff'), false);
  t.equal(due('ImagePullBackOff'), false);
  t.equal(due('ImagePullBackOff', ['app:1']), true);
  t.equal(due('ImagePullBackOff', ['other:1']), false);
});

t.test('reduce: a sidecar waits for a start that hangs only until the deadline', async (t) => {
  const spec = { initContainers: [{ name: 'proxy', image: 'app:1', restartPolicy: 'Always' }] };
  const { send, last } = podAfter([SYNC, MOUNTED, CREATED, hasStarted('proxy', 'p1')], pod(spec));
  t.equal(last().record.containers.get('main')?.phase.kind, 'starting');
  const gone = pod(spec, { deletionTimestamp: 'now', deletionGracePeriodSeconds: 5 });
  t.notOk(send({ kind: 'pod-changed', pod: gone }).includes('stop-container proxy'));
  t.equal(last().wakeAtMs, NOW + 5_000);
  t.same(send(SYNC, NOW + 5_000), ['stop-container proxy']);
  t.same(send(hasExited(0, 'proxy', 'p1'), NOW + 5_000), [], 'the sandbox stays for the start');
});

/** Checked by tsc, which fails if one of these lines compiles. */
export function forbiddenChanges(record: ReducedRecord, step: ContainersStep): void {
  // @ts-expect-error A record changed outside `reduce` is not accepted back.
  reduce({ ...record, initialized: true }, SYNC, NOW);
  // @ts-expect-error A part cannot write the fields of another.
  step.update({ volumes: { kind: 'ready' } });
  // @ts-expect-error A part cannot emit the actions of another.
  step.emit({ kind: 'release-volumes' });
}

const LOST = { kind: 'volume-lost', volume: 'v' } as const;
const HOLDER = {
  containers: [{ name: 'main', image: 'app:1', volumeMounts: [{ name: 'v', mountPath: '/v' }] }],
};

t.test('reduce: a container that starts while its volume is lost is killed', async (t) => {
  const { send, last } = podAfter([SYNC, MOUNTED, CREATED], pod(HOLDER));
  t.same(send(LOST), [], 'its subPaths stay bound during the start');
  send(hasStarted());
  t.match(last().actions, [{ kind: 'stop-container', graceMs: 0 }]);
  send(hasExited(137));
  t.match(last().actions, [{ kind: 'mount-volumes', lost: ['v'] }]);
  t.same(send(MOUNT_FAILED), ['event FailedMount']);
  t.same(send({ kind: 'volume-mounted' }), ['mount-volumes'], 'without the backoff');
  t.same(send(MOUNTED), ['start-container main']);
});

t.test('reduce: a volume that is lost during its setup is set up again', async (t) => {
  t.same(podAfter([SYNC, LOST], pod(HOLDER)).send(MOUNTED), ['mount-volumes']);
  t.same(podAfter([SYNC, MOUNT_FAILED], pod(HOLDER)).send(LOST), ['mount-volumes']);
});

t.test('reduce: a lost volume ends the grace period of its holder', async (t) => {
  const ending = pod(HOLDER, { deletionTimestamp: 'now', deletionGracePeriodSeconds: 600 });
  const { send } = podAfter([...TO_RUNNING, { kind: 'pod-changed', pod: ending }], pod(HOLDER));
  t.same(send(LOST), ['kill-container main']);
});
