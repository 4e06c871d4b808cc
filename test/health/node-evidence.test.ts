import { statSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { diskProbe } from '../../src/health/machine-probes.ts';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { sleep } from '../../src/lib/async.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { parseReport } from '../../src/membership/liveness/protocol.ts';
import { agentFindings } from '../../src/node/control/agent-health.ts';
import { createLocalStore } from '../support/local-store.ts';
import { testdir } from '../support/testdir.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

function start(periodMs?: number) {
  const clock = new VirtualClock();
  const evidence = new NodeEvidence({ clock, log: silentLogger });
  const disk = { runs: [] as boolean[], answer: async (): Promise<void> => {}, isBusy: false };
  const remove = evidence.addProbe('disk', {
    what: 'a write',
    ...(periodMs && { periodMs }),
    load: () => () => disk.isBusy,
    run({ isThorough }) {
      disk.runs.push(isThorough);
      return disk.answer();
    },
  });
  const changes: string[] = [];
  evidence.onChange(() => {
    const detail = evidence.symptoms()[0]?.detail ?? 'works';
    changes.push(`${Math.round(clock.monotonicMs() / 1000)} s: ${detail}`);
  });
  const pass = async (seconds: number) => {
    for (let step = 0; step < seconds * 10; step++) {
      clock.advance(0);
      await nextTurn();
      clock.advance(100);
      await nextTurn();
    }
  };
  return { clock, evidence, disk, changes, pass, remove };
}

const fail = () => Promise.reject(new Error('EROFS'));

t.test("evidence: a tenant's work that fails or hangs is no symptom", async (t) => {
  const { evidence, disk, changes, pass } = start();
  evidence.watch('disk', new Promise(() => {}));
  for (let round = 0; round < 300; round++) {
    evidence.watch('disk', fail());
    await pass(0.1);
  }
  t.same(changes, []);
  t.ok(disk.runs.length >= 9 && disk.runs.length <= 11, 'a probe runs every 3 s at most');
});

t.test('evidence: quick work causes no probe, and periodic probes are light', async (t) => {
  const { evidence, disk, pass, remove, clock } = start(10_000);
  evidence.watch('disk', Promise.resolve());
  await pass(35);
  t.same(disk.runs, [false, false, false]);
  remove();
  t.equal(clock.msToNext(), undefined);
});

t.test('evidence: three failures in a row are a symptom, until the part works', async (t) => {
  const { evidence, disk, changes, pass } = start();
  disk.answer = () => (disk.runs.length < 3 ? fail() : Promise.resolve());
  evidence.doubt('disk');
  await pass(10);
  t.same(changes, [], 'two are not');
  disk.answer = fail;
  evidence.doubt('disk');
  await pass(10);
  disk.answer = async () => {};
  await pass(10);
  t.same(changes, ['12 s: a write fails: EROFS', '21 s: works']);
});

t.test('evidence: each hang is found in 8 s, by one pending probe', async (t) => {
  const { evidence, disk, changes, pass } = start();
  for (const _ of [1, 2]) {
    const healed = Promise.withResolvers<void>();
    const runs = disk.runs.length;
    disk.answer = () => healed.promise;
    evidence.doubt('disk');
    await pass(20);
    evidence.doubt('disk');
    await pass(20);
    t.equal(disk.runs.length, runs + 1);
    healed.resolve();
    await pass(10);
  }
  const hung = 'a write does not end';
  t.same(changes, [`8 s: ${hung}`, '40 s: works', `58 s: ${hung}`, '90 s: works']);
});

t.test('evidence: a part that is always slow is reported once', async (t) => {
  const { clock, evidence, disk, changes, pass } = start(10_000);
  disk.answer = () => sleep(15_000, clock);
  evidence.doubt('disk');
  await pass(200);
  t.same(changes, ['8 s: a write does not end', '15 s: works']);
});

t.test('evidence: a part that is always slow is not probed for ever', async (t) => {
  const { clock, evidence, disk, pass } = start();
  disk.answer = () => sleep(5_000, clock);
  evidence.doubt('disk');
  await pass(60);
  t.equal(disk.runs.length, 2);
});

t.test('evidence: a probe is not hung while other work on the part succeeds', async (t) => {
  const { evidence, disk, changes, pass } = start();
  disk.answer = () => new Promise(() => {});
  evidence.doubt('disk');
  for (let round = 0; round < 6; round++) {
    await pass(5);
    evidence.watch('disk', Promise.resolve());
  }
  await pass(20);
  t.same(changes, ['38 s: a write does not end']);
});

t.test('evidence: a probe is not hung while a load explains its delay', async (t) => {
  const { evidence, disk, changes, pass } = start();
  disk.answer = () => new Promise(() => {});
  disk.isBusy = true;
  evidence.doubt('disk');
  await pass(60);
  disk.isBusy = false;
  await pass(20);
  t.same(changes, ['64 s: a write does not end']);
});

t.test('evidence: a load excuses runs that time out, but not quick failures', async (t) => {
  const { clock, evidence, disk, changes, pass } = start();
  disk.isBusy = true;
  disk.answer = () => sleep(19_000, clock).then(fail);
  evidence.doubt('disk');
  await pass(99);
  t.same(changes, []);
  disk.answer = fail;
  await pass(10);
  t.same(changes, ['102 s: a write fails: EROFS']);
});

t.test('evidence: a starved process does not blame its disk', async (t) => {
  const { evidence, disk, changes, pass } = start();
  evidence.note('processor', 'starved');
  disk.answer = () => new Promise(() => {});
  evidence.doubt('disk');
  await pass(20);
  evidence.note('processor', undefined);
  t.same(changes, ['0 s: starved', '20 s: a write does not end']);
});

t.test('evidence: a pause of the whole process is no hang', async (t) => {
  const { clock, evidence, disk, changes, pass } = start();
  const answered = Promise.withResolvers<void>();
  disk.answer = () => answered.promise;
  evidence.doubt('disk');
  await pass(3);
  // After a pause, timers that are due fire once before the waiting answer is read.
  clock.advance(clock.msToNext() ?? 0);
  answered.resolve();
  await pass(5);
  t.same(changes, []);
});

t.test('disk probe: only a thorough run writes, and an error rejects', async (t) => {
  const probeOf = (file: string) => diskProbe(file, () => () => false);
  const path = `${testdir(t)}/probe`;
  const { signal } = new AbortController();
  await probeOf(path).run({ isThorough: false, signal });
  t.equal(statSync(path).size, 0);
  await probeOf(path).run({ isThorough: true, signal });
  t.equal(statSync(path).size, 1);
  await t.rejects(probeOf(`${path}/below`).run({ isThorough: false, signal }), /ENOTDIR/);
  await t.resolves(probeOf('/dev/full').run({ isThorough: true, signal }), 'full is no fault');
});

t.test('report: symptoms of unknown parts and malformed ones are left out', async (t) => {
  const clock = { part: 'clock', kind: 'odd', detail: 'x'.repeat(1000) };
  const symptoms = [null, { part: 'later', detail: 'x' }, clock, { part: 'disk' }];
  t.strictSame(parseReport({ kind: 'running', symptoms }), {
    kind: 'running',
    symptoms: [{ part: 'clock', kind: 'failing', detail: 'x'.repeat(256) }],
  });
  t.strictSame(parseReport({ kind: 'running', symptoms: 7 }), { kind: 'running' });
});

t.test(
  "status: a node shows its own symptom, since it may never read the leader's verdict",
  async (t) => {
    const { evidence, clock } = start();
    const core = { store: createLocalStore({ clock }), cluster: {}, detectedAddresses: [] };
    const sources = { evidence, ruleHealth: { refusals: () => [] }, problems: {} };
    const failing = () => agentFindings(core as never, sources as never).filter(({ why }) => why);
    t.same(failing(), []);
    evidence.note('disk', 'a write does not end');
    t.same(failing(), [{ check: 'machine', why: 'a write does not end' }]);
  },
);
