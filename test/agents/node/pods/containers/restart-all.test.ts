/** RestartAllContainers: order, back-off and adoption, on records. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { hashOf } from '../../../../../agents/node/pods/common/pod-spec.ts';
import { limitsOf } from '../../../../../agents/node/pods/common/resources.ts';
import type { AdoptedContainer } from '../../../../../agents/node/pods/containers/reduce-containers.ts';
import { RESTART_BACKOFF_DEFAULTS } from '../../../../../agents/node/pods/containers/restart-policy.ts';
import { initialRecord, type Reduction } from '../../../../../agents/node/pods/reduce.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { statusOf } from '../../../../../agents/node/pods/status/pod-status.ts';
import {
  exit,
  exited,
  NOW,
  pod,
  reduceFrom,
  running,
  started,
  summarize,
  withPhase,
} from '../support/records.ts';

const image = 'app:1';
const on = (action: string, ...values: number[]) => ({
  action,
  exitCodes: { operator: 'In', values },
});
const rules = [on('Restart', 1), on('RestartAllContainers', 1, 88)];
const gang: Pod = pod({
  restartPolicy: 'Never',
  initContainers: [
    { name: 'setup', image },
    { name: 'watcher', image, restartPolicy: 'Always', restartPolicyRules: rules },
  ],
  containers: [
    { name: 'main', image },
    { name: 'done', image },
  ],
  ephemeralContainers: [{ name: 'debug', image }],
});

function runningGang(): PodRecord {
  let record: PodRecord = { ...started(gang), initialized: true };
  for (const name of ['setup', 'done']) record = withPhase(record, name, exited(0));
  for (const name of ['watcher', 'main', 'debug']) record = withPhase(record, name, running(name));
  return record;
}

const stepsOf = ({ actions }: Reduction) =>
  summarize(actions).filter((step) => step !== 'remove-container');
const exits = ({ record }: { record: PodRecord }, name: string, code: number, nowMs = NOW) =>
  reduceFrom(
    record,
    { kind: 'container-exited', name, exit: exit(code, NOW - nowMs, name) },
    nowMs,
  );

function starts({ record }: Reduction, name: string, nowMs = NOW): Reduction {
  const hash = hashOf({ name, image });
  const outcome = { kind: 'running', id: name, startedAtMs: nowMs, imageId: '', hash } as const;
  return reduceFrom(record, { kind: 'start-finished', name, restartCount: 1, outcome }, nowMs);
}

/** The phase, and the conditions AllContainersRestarting and Initialized. */
function shown({ record }: Reduction) {
  const previous = { conditions: [{ type: 'Initialized', status: 'True' }] };
  const { phase, conditions = [] } = statusOf(record, { node: { hostIPs: [] }, previous }, NOW);
  const of = (type: string) => conditions.find((one) => one.type === type)?.status;
  return [phase, of('AllContainersRestarting'), of('Initialized')];
}

/** From the exit of the sidecar until both regular containers run again. */
function restarted(): Reduction {
  const killed = exits(exits({ record: runningGang() }, 'watcher', 88), 'main', 137);
  const watching = starts(exits(starts(killed, 'setup'), 'setup', 0), 'watcher');
  return starts(starts(watching, 'main'), 'done');
}

t.test('restart all: kills without grace, then runs everything again in order', async (t) => {
  const killing = exits({ record: runningGang() }, 'watcher', 88);
  t.strictSame(killing.actions, [
    { kind: 'stop-container', name: 'main', id: 'main', graceMs: 0, reason: 'restart-all' },
  ]);
  t.strictSame(shown(killing), ['Pending', 'True', 'True']);
  const killed = exits(killing, 'main', 137);
  t.strictSame(killed.actions, [{ kind: 'start-container', name: 'setup', restartCount: 1 }]);
  t.equal(killed.record.containers.get('main')?.last?.reason, 'RestartingAllContainers');
  t.strictSame(shown(killed), ['Pending', 'True', 'True']);
  const settingUp = starts(killed, 'setup');
  t.strictSame([stepsOf(settingUp), shown(settingUp)], [[], ['Pending', 'False', 'True']]);
  const setUp = exits(settingUp, 'setup', 0);
  t.strictSame(stepsOf(setUp), ['start-container watcher']);
  t.strictSame(stepsOf(starts(setUp, 'watcher')), ['start-container main', 'start-container done']);
  t.strictSame(shown(restarted()), ['Running', 'False', 'True']);
  t.strictSame(stepsOf(exits(settingUp, 'setup', 1))[0], 'stop-pod', 'an init container may fail');
});

t.test('restart all: only the first rule that matches counts', async (t) => {
  t.strictSame(stepsOf(exits({ record: runningGang() }, 'watcher', 1)), [
    'start-container watcher',
  ]);
});

t.test('restart all: a container that is starting is killed once it runs', async (t) => {
  const record = withPhase(runningGang(), 'main', { kind: 'starting' });
  const waiting = exits({ record }, 'watcher', 88);
  t.strictSame(stepsOf(waiting), []);
  t.strictSame(stepsOf(starts(waiting, 'main')), ['stop-container main']);
});

t.test('restart all: the second waits for the back-off, and the third twice as long', async (t) => {
  const crash = (from: Reduction, nowMs: number) =>
    exits(exits(exits(from, 'watcher', 88, nowMs), 'main', 137, nowMs), 'done', 137, nowMs);
  const second = crash(restarted(), NOW);
  t.strictSame([stepsOf(second), second.wakeAtMs], [['back-off watcher'], NOW + 10_000]);
  const later = NOW + 10_000;
  let next = reduceFrom(second.record, { kind: 'sync' }, later);
  t.strictSame(stepsOf(next), ['start-container setup']);
  next = exits(starts(next, 'setup', later), 'setup', 0, later);
  for (const name of ['watcher', 'main', 'done']) next = starts(next, name, later);
  t.equal(crash(next, later).wakeAtMs, later + 20_000);
});

t.test('restart all: a new agent goes on from wherever the runtime shows', async (t) => {
  /** Each container's round, and its exit code unless it runs. */
  const stepsAfter = (runs: Record<string, readonly [round: number, code?: number]>) => {
    const containers = Object.entries(runs).map(
      ([name, [round, code]]): AdoptedContainer => ({
        name,
        id: name,
        round,
        restartCount: round,
        startedAtMs: NOW,
        imageId: '',
        hash: hashOf({ name, image }),
        limits: limitsOf({ name }),
        exit: code === undefined ? undefined : exit(code, 0, name),
        last: undefined,
      }),
    );
    const { sandbox: state, volumes } = started();
    const adopted = { sandbox: { state, createdAtMs: NOW }, containers };
    const of = pod({ ...gang.spec, ephemeralContainers: [] });
    const record = initialRecord(of, { restartBackoff: RESTART_BACKOFF_DEFAULTS, adopted }, NOW);
    return stepsOf(reduceFrom({ ...record, volumes }, { kind: 'sync' }));
  };
  const killed = { setup: [0, 0], watcher: [0, 88], main: [0, 137], done: [0, 0] } as const;
  t.strictSame(stepsAfter({ ...killed, main: [0] }), ['stop-container main']);
  t.strictSame(stepsAfter(killed), ['start-container setup']);
  t.strictSame(stepsAfter({ ...killed, setup: [1] }), []);
  t.strictSame(stepsAfter({ ...killed, setup: [1, 0] }), ['start-container watcher']);
  t.strictSame(stepsAfter({ ...killed, setup: [1, 0], watcher: [1], main: [1] }), [
    'start-container done',
  ]);
});

function withNewImage({ record }: Reduction, name: string): Reduction {
  const change = <T extends { name: string }>(one: T) =>
    one.name === name ? { ...one, image: 'app:2' } : one;
  const initContainers = record.pod.spec.initContainers?.map(change) ?? [];
  const changed = { ...record.pod, spec: { ...record.pod.spec, initContainers } };
  return reduceFrom(record, { kind: 'pod-changed', pod: changed }, NOW);
}

t.test('restart all: a new image of the container that crashes ends the wait of all', async (t) => {
  const waiting = exits(exits(exits(restarted(), 'watcher', 88), 'main', 137), 'done', 137);
  t.ok(stepsOf(withNewImage(waiting, 'watcher')).includes('start-container setup'));
  t.notOk(stepsOf(withNewImage(waiting, 'setup')).includes('start-container setup'));
});

t.test('restart all: so it does for containers that have never run', async (t) => {
  const initContainers = [
    { name: 'setup', image, restartPolicy: 'Never', restartPolicyRules: rules },
  ];
  const record = withPhase(
    started(pod({ restartPolicy: 'Never', initContainers })),
    'setup',
    running('setup'),
  );
  const waiting = exits(starts(exits({ record }, 'setup', 88), 'setup'), 'setup', 88);
  t.strictSame(stepsOf(waiting), ['back-off setup']);
  const fixed = withNewImage(waiting, 'setup');
  const hash = hashOf({ name: 'setup', image: 'app:2' });
  const outcome = { kind: 'running', id: 'setup', startedAtMs: NOW, imageId: '', hash } as const;
  const next = reduceFrom(
    fixed.record,
    { kind: 'start-finished', name: 'setup', restartCount: 2, outcome },
    NOW,
  );
  t.strictSame(stepsOf(exits(next, 'setup', 0)), ['start-container main']);
});
