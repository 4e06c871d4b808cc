import t from 'tap';
import {
  afterReport,
  describeSteps,
  nextStep,
  phaseOf,
} from '../../../../../src/features/backups/cluster/backups/decide-run.ts';
import { hooksOf } from '../../../../../src/features/backups/cluster/backups/hooks.ts';
import {
  type ChosenClaim,
  type Findings,
  isChosen,
  planRun,
} from '../../../../../src/features/backups/cluster/backups/plan-run.ts';
import type { Step } from '../../../../../src/features/backups/kinds/backup-run.ts';
import type { ScheduleSpec } from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import type { BackupReport } from '../../../../../src/features/backups/protocol/backup-orders.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { RESTORING } from '../../../../../src/resources/storage/restored-claims.ts';
import { pod } from '../../../../agents/cluster/support.ts';

const FAILED: BackupReport = { kind: 'failed', message: 'no', isFinal: true };
const specOf = (volumes: object = {}) =>
  ({ volumes: { snapshots: true, ...volumes } }) as ScheduleSpec;

function chosen(name: string, pods: string[] = [], driver = REPLICATED_DRIVER): ChosenClaim {
  return {
    claim: { metadata: { name, uid: name }, spec: {}, status: { phase: 'Bound' } },
    volume: {
      metadata: { name },
      spec: { claimRef: { uid: name }, csi: { driver, volumeHandle: name } },
    },
    pods,
  };
}

/** Plays a run to its end. `order` has the steps for claims, pods and images. */
function play(found: Partial<Findings>, reports: Record<string, BackupReport> = {}) {
  let steps: readonly Step[] = planRun(specOf(), {
    claims: [],
    images: [],
    replicas: ['a', 'b'],
    verifies: false,
    ...found,
  });
  const order: string[] = [];
  for (let step = nextStep(steps); step; step = nextStep(steps)) {
    const name = `${step.action}:${step.subject ?? ''}`;
    if (step.subject) order.push(name);
    steps = steps.map((one) => (one === step ? { ...one, node: 'a' } : one));
    steps = afterReport(steps, nextStep(steps) ?? step, reports[name] ?? { kind: 'done' });
  }
  return { order: order.join(' '), phase: phaseOf(steps), message: describeSteps(steps) };
}

t.test('backups: hooks enclose snapshots and live copies, and nothing else', async (t) => {
  const claims = [chosen('x', ['p']), chosen('y', ['p', 'q'])];
  const start = 'PreHook:p PreHook:q Snapshot:x Snapshot:y';
  t.equal(play({ claims }).order, `${start} PostHook:p PostHook:q Volume:x Volume:y`);
  t.has(play({ claims }, { 'Snapshot:y': FAILED }), {
    order: `${start} Volume:y PostHook:p PostHook:q Volume:x`,
    phase: 'Completed',
  });
  t.has(play({ claims: [...claims, chosen('z')] }, { 'PreHook:p': FAILED }), {
    order: 'PreHook:p PostHook:p Snapshot:z Volume:z',
    phase: 'PartiallyFailed',
  });
});

t.test(
  'backups: a snapshot is read before the next group begins and the index is written',
  async (t) => {
    const { order } = play({ claims: [chosen('x'), chosen('y')] });
    t.equal(order, 'Snapshot:x Volume:x Snapshot:y Volume:y');
  },
);

t.test('backups: attempts and rounds are limited', async (t) => {
  const lapsed = play(
    { claims: [chosen('x', ['p'])] },
    { 'PostHook:p': { kind: 'lapsed', message: '' } },
  );
  t.has(lapsed, {
    order: 'PreHook:p Snapshot:x PostHook:p '.repeat(3).trim(),
    phase: 'PartiallyFailed',
  });
  const claims = [chosen('x')];
  t.equal(
    play({ claims }, { 'Volume:x': { kind: 'failed', message: '' } }).order,
    'Snapshot:x Volume:x Volume:x Volume:x',
  );
  t.has(play({ claims }, { 'State:': FAILED }), { order: '', phase: 'Failed' });
});

t.test('backups: what a run cannot save makes it partial', async (t) => {
  const images = [{ id: 'i', names: ['app:1'] }];
  const cases: [Partial<Findings>, string][] = [
    [{ claims: [chosen('x', [], 'nfs')] }, 'exclude-from-backup'],
    [{ claims: [{ ...chosen('x'), volume: chosen('y').volume }] }, 'lost its volume'],
    [{ claims: Array.from({ length: 251 }, (_, at) => chosen(`c${at}`)) }, 'saves only 250'],
    [{ images: [{ node: 'b', error: 'down' }] }, 'the images of node b are unknown'],
    [{ images: [{ node: 'w', images }] }, 'only the worker w has it'],
  ];
  for (const [found, message] of cases) t.match(play(found), { phase: 'PartiallyFailed', message });
  t.has(play({ images: ['a', 'b', 'w'].map((node) => ({ node, images })) }), {
    order: 'Image:i',
    phase: 'Completed',
  });
});

t.test('backups: claims are chosen by namespace and labels', async (t) => {
  const claim = (labels = {}) => ({
    ...chosen('x').claim,
    metadata: { name: 'x', namespace: 'shop', labels },
  });
  const selector = { matchLabels: { a: 'b' } };
  t.ok(isChosen(specOf(), claim()));
  t.ok(isChosen(specOf({ namespaces: ['shop'], selector }), claim({ a: 'b' })));
  t.notOk(isChosen(specOf({ selector }), claim()));
  t.notOk(isChosen(specOf({ namespaces: [] }), claim()));
  t.notOk(isChosen(specOf(), claim({ 'velero.io/exclude-from-backup': 'true' })));
  t.notOk(isChosen(specOf(), { ...claim(), status: { phase: 'Pending' } }));
});

t.test('backups: a claim of a scaled-down pod is saved, an ephemeral one is not', async (t) => {
  const ownerReferences = [
    { apiVersion: 'v1', kind: 'Pod', name: 'db-1', uid: 'u', controller: true },
  ];
  const claim = (name: string) => ({ ...chosen(name).claim, metadata: { name, ownerReferences } });
  t.ok(isChosen(specOf(), claim('data-db-1')));
  t.notOk(isChosen(specOf(), claim('db-1-scratch')));
});

t.test("backups: Velero's annotations are obeyed or refused", async (t) => {
  const read = (given: Record<string, string>) => {
    const entries = Object.entries({ command: 'sync', ...given }).map(([key, value]) => [
      `pre.hook.backup.velero.io/${key}`,
      value,
    ]);
    return hooksOf({
      ...pod('p'),
      metadata: { name: 'p', annotations: Object.fromEntries(entries) },
    }).pre;
  };
  t.has(read({}), {
    command: ['sync'],
    timeoutMs: 30_000,
    mayFail: false,
    target: { container: 'main' },
  });
  t.has(read({ command: '["a", "b c"]', timeout: '2m', 'on-error': 'Continue' }), {
    command: ['a', 'b c'],
    timeoutMs: 120_000,
    mayFail: true,
  });
  for (const [key, value] of Object.entries({
    command: '[a]',
    timeout: '300',
    container: 'x',
    'on-error': 'x',
  })) {
    t.throws(() => read({ [key]: value }), new RegExp(`velero.io/${key} must be`));
  }
});

t.test('backups: no run is whole while a pending claim waits for its restore', async (t) => {
  const claim = { metadata: { name: 'x', annotations: { [RESTORING]: 'site' } }, spec: {} };
  t.ok(isChosen(specOf(), claim));
  t.match(play({ claims: [{ claim, volume: undefined, pods: [] }] }), {
    phase: 'PartiallyFailed',
    message: 'skein why restore/site',
  });
});

t.test('backups: a run with a torn copy is not whole', async (t) => {
  const saved = { snapshot: 's', bytes: 1, isTorn: true };
  t.match(
    play({ claims: [chosen('x')] }, { 'Volume:x': { kind: 'done', saved, message: 'changed' } }),
    {
      order: /^Snapshot:x Volume:x$/,
      phase: 'PartiallyFailed',
      message: 'claim x: changed',
    },
  );
});

t.test('backups: in a damaged repository a trial decides whether a run is whole', async (t) => {
  const damaged = { 'Index:': { kind: 'done', isDamaged: true, message: 'no pack' } } as const;
  t.has(play({}, { ...damaged, 'Verify:': FAILED }), { phase: 'PartiallyFailed' });
  t.match(play({}, damaged), { phase: 'Completed', message: 'has failed: no pack' });
  t.has(play({}, { 'Verify:': FAILED }), { phase: 'Completed' }, 'an intact one costs no trial');
});
