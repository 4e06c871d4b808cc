/** The leader's verdicts on workers: the pure part, then with sessions at several replicas. */

import t, { type Test } from 'tap';
import type { Report } from '../../src/membership/liveness/protocol.ts';
import { Presences } from '../../src/workers/leader/presences.ts';
import { WorkerWatch } from '../../src/workers/leader/worker-watch.ts';
import { type TestReplica, World } from './support.ts';

const RUNNING: Report = { kind: 'running' };
const NOT_READY = { status: 'False', reason: 'KubeletNotReady', message: 'no Docker' } as const;

function attached(): Presences {
  const presences = new Presences();
  presences.add('w', 0);
  presences.attached('w', 'a', RUNNING);
  return presences;
}

/** Fails every question at once. Returns the time at which the worker is lost. */
function lossOf(presences: Presences, fromMs: number): number {
  for (let nowMs = fromMs; nowMs < Infinity; nowMs = presences.step(nowMs).nextMs) {
    for (const worker of presences.step(nowMs).ask) presences.answered(worker, undefined, nowMs);
    if (presences.presenceOf('w')?.kind === 'lost') return nowMs;
  }
  return Infinity;
}

t.test('presences: a worker with a session is present, and is never asked', async (t) => {
  const presences = attached();
  t.strictSame(presences.step(1e9), { ask: [], nextMs: Infinity });
  t.match(presences.presenceOf('w'), { kind: 'present' });
  presences.attached('w', 'a', { kind: 'starting' });
  t.strictSame(presences.presenceOf('w'), { kind: 'suspect' });
  presences.remove('w');
  t.equal(presences.presenceOf('w'), undefined);
});

t.test('presences: the time of a loss depends on how the session ended', async (t) => {
  const cases: readonly (readonly [string, (presences: Presences) => void, number])[] = [
    ['closed', (presences) => presences.detached('w', 'a', 0, 10_000), 12_500],
    ['silent', (presences) => presences.detached('w', 'a', 3250, 10_000), 10_000],
    ['its home is lost', (presences) => presences.homeLost('a', 10_000), 16_000],
    ['another replica is lost', (presences) => presences.homeLost('b', 10_000), Infinity],
    ['an earlier session', (presences) => presences.detached('w', 'b', 0, 10_000), Infinity],
  ];
  for (const [name, end, lostAtMs] of cases) {
    const presences = attached();
    end(presences);
    t.equal(lossOf(presences, 10_000), lostAtMs, name);
  }
});

t.test(
  'presences: a new leader waits 6 s, and keeps sessions that it has heard of first',
  async (t) => {
    const presences = new Presences();
    presences.attached('v', 'a', RUNNING);
    for (const worker of ['v', 'w']) presences.add(worker, 100);
    t.equal(lossOf(presences, 100), 6100);
    t.match(presences.presenceOf('v'), { kind: 'present' });
  },
);

t.test('presences: of two sessions the newest report counts, until both have ended', async (t) => {
  const presences = attached();
  presences.attached('w', 'b', { kind: 'running', ready: NOT_READY });
  t.strictSame(presences.presenceOf('w'), { kind: 'present', ready: NOT_READY });
  presences.detached('w', 'a', 3250, 5000);
  t.equal(lossOf(presences, 5000), Infinity);
});

t.test(
  'presences: a worker that answers without a session is present, and is asked again',
  async (t) => {
    const presences = attached();
    presences.detached('w', 'a', 0, 0);
    t.strictSame(presences.step(1000).ask, ['w']);
    presences.answered('w', RUNNING, 1000);
    t.match(presences.presenceOf('w'), { kind: 'present' });
    t.equal(lossOf(presences, 1000), 6000);
  },
);

t.test('presences: the failure of a question does not count against a later session', async (t) => {
  const presences = attached();
  presences.detached('w', 'a', 3250, 5000);
  presences.step(5000);
  presences.attached('w', 'b', RUNNING);
  presences.detached('w', 'b', 0, 5100);
  presences.answered('w', undefined, 9000);
  t.strictSame(presences.presenceOf('w'), { kind: 'suspect' });
});

/** Replicas a, b and c, and a worker whose home is a. `lead` returns the verdicts of a new leader. */
async function setUp(t: Test) {
  const world = new World(t);
  for (const name of ['a', 'b', 'c']) await world.startReplica(name);
  const worker = await world.startWorker('w');
  await world.until(() => worker.uplink.home);
  const lead = (name: string) => {
    const { mesh, gateway } = world.replicas.get(name) as TestReplica;
    const verdicts: unknown[] = [];
    const watch: WorkerWatch = new WorkerWatch({
      mesh,
      store: world.store,
      clock: world.clock,
      replicas: { presenceOf: () => undefined, onChange: () => () => {} },
      followOwn: (listener) => gateway.followAttendance(listener),
      onChange: () => {
        const presence = watch.presenceOf('w');
        const verdict =
          presence?.kind === 'present' ? (presence.ready?.message ?? 'ready') : presence?.kind;
        if (verdict !== 'suspect' && verdict !== verdicts.at(-1)) verdicts.push(verdict);
      },
    });
    t.teardown(() => watch.stop());
    return verdicts;
  };
  return { world, worker, lead };
}

t.test(
  'liveness: a worker stays ready through the death of its home, and a new leader',
  async (t) => {
    const { world, worker, lead } = await setUp(t);
    const first = lead('b');
    await world.pass(1000);
    world.network.kill('a');
    await world.pass(10_000);
    const second = lead('c');
    await world.pass(10_000);
    t.strictSame([worker.uplink.home, first, second], ['b', ['ready'], ['ready']]);
  },
);

t.test("liveness: a worker's report, its death and its return reach the leader", async (t) => {
  const { world, worker, lead } = await setUp(t);
  const verdicts = lead('c');
  await world.pass(500);
  worker.report = { kind: 'running', ready: NOT_READY };
  worker.uplink.reportChanged();
  await world.pass(2000);
  world.network.kill('w');
  await worker.stop();
  await world.pass(2000);
  t.strictSame(verdicts, ['ready', 'no Docker']);
  await world.pass(1000);
  await world.startWorker('w');
  await world.pass(1000);
  t.strictSame(verdicts, ['ready', 'no Docker', 'lost', 'ready']);
});
