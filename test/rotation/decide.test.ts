import t from 'tap';
import { PHASES } from '../../src/encryption/key-set.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { type Answer, decide, enter } from '../../src/rotation/decide.ts';
import type { RotationRecord } from '../../src/rotation/record.ts';

const NOW_MS = Date.UTC(2030, 0, 1);
const GRACE_MS = 3_600_000;
const nodes = ['a', 'b', 'c'];
const recordOf = (phase: RotationRecord['phase'], pending = nodes): RotationRecord => ({
  generation: 1,
  graceMs: GRACE_MS,
  sinceMs: NOW_MS,
  phase,
  pending,
});
const seen = (afterMs: number, answers: Record<string, Answer> = {}) => ({
  nodes,
  answers: new Map(Object.entries(answers)),
  nowMs: NOW_MS + afterMs,
});

t.test('rotation: a node leaves the pending ones when it confirms, or is removed', async (t) => {
  const record = recordOf('trust', ['a', 'b', 'removed']);
  t.strictSame(decide(record, seen(0, { a: 'confirmed', b: 'unreachable' })), {
    kind: 'write',
    record: recordOf('trust', ['b']),
  });
});

t.test('rotation: a phase lasts its time, and waits for working nodes only', async (t) => {
  const steps = [
    ['trust', 10_000, 'reissue'],
    ['reissue', GRACE_MS, 'drop'],
  ] as const;
  for (const [phase, lastsMs, next] of steps) {
    const untilMs = NOW_MS + lastsMs;
    t.strictSame(decide(recordOf(phase, []), seen(lastsMs - 1)), { kind: 'wait', untilMs });
    t.strictSame(decide(recordOf(phase, ['b']), seen(lastsMs, { b: 'working' })), { kind: 'wait' });
    t.strictSame(decide(recordOf(phase, ['b']), seen(lastsMs, { b: 'unreachable' })), {
      kind: 'write',
      record: { ...recordOf(next), sinceMs: untilMs },
    });
  }
});

t.test('rotation: it is complete only when every member has dropped the old keys', async (t) => {
  t.strictSame(decide(recordOf('drop', ['b']), seen(GRACE_MS)), { kind: 'wait' });
  t.strictSame(decide(recordOf('drop', []), seen(0)), { kind: 'complete' });
});

t.test('rotation: after a step of the clock the grace begins again', async (t) => {
  const record = recordOf('reissue', []);
  t.strictSame(decide({ ...record, sinceMs: 5000 }, seen(0)), { kind: 'write', record });
  const setBack = seen(-86_400_000);
  t.has(decide(record, setBack), { record: { phase: 'reissue', sinceMs: setBack.nowMs } });
  t.has(decide(record, seen(-1000)), { kind: 'wait' }, 'skew between leaders is no step');
});

t.test('rotation: whichever writes are lost with their leader, it ends, in order', async (t) => {
  for (let seed = 0; seed < 200; seed++) {
    const random = seededRandom(seed);
    let nowMs = NOW_MS;
    let record = enter({ generation: 1, graceMs: GRACE_MS }, 'trust', { nodes, nowMs });
    const begun = [record];
    for (let step = 0; ; step++) {
      if (step === 1000) return void t.fail(`seed ${seed} does not end`);
      const answerOf = () => (['confirmed', 'working', 'unreachable'] as const)[random.int(0, 2)];
      const answers = new Map(nodes.map((node) => [node, answerOf() ?? 'working']));
      const decision = decide(record, { nodes, answers, nowMs });
      if (decision.kind === 'complete') break;
      nowMs += random.int(0, GRACE_MS / 10);
      if (decision.kind === 'wait' || random.float() < 0.5) continue;
      if (decision.record.phase !== record.phase) begun.push(decision.record);
      record = decision.record;
    }
    const [, reissue, drop] = begun;
    const isInOrder = String(begun.map(({ phase }) => phase)) === String(PHASES);
    const hadGrace = Number(drop?.sinceMs) - Number(reissue?.sinceMs) >= GRACE_MS;
    if (!isInOrder || !hadGrace) t.fail(`seed ${seed}`, { begun });
  }
  t.pass('200 seeds');
});
