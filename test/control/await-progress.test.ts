import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { awaitProgress, type ProgressWait } from '../../src/control/await-progress.ts';
import {
  observeStart,
  recordStep,
  START_STEPS,
  STEP_FILE,
} from '../../src/control/start-progress.ts';
import { testdir } from '../support/testdir.ts';

type Seen = Awaited<ReturnType<ProgressWait['observe']>>;

/** Waits in virtual time for a node that is described by the second. */
async function waitFor(node: (second: number) => Seen) {
  let nowMs = 0;
  const lines: string[] = [];
  const outcome = await awaitProgress({
    observe: async () => node(nowMs / 1000),
    show: (line) => lines.push(line.trim()),
    time: {
      nowMs: () => nowMs,
      sleep: async (ms) => {
        nowMs += ms;
      },
    },
  });
  return { outcome, lines, second: Math.floor(nowMs / 1000) };
}

t.test('start wait: a node that works in one step for 20 minutes is waited for', async (t) => {
  const { outcome } = await waitFor((s) => (s < 1200 ? { step: 'a', workMs: s * 100 } : 'done'));
  t.strictSame(outcome, { kind: 'done' });
});

t.test('start wait: each new step is progress, also without work', async (t) => {
  const { outcome } = await waitFor((s) =>
    s < 1000 ? { step: `step ${Math.floor(s / 170)}`, workMs: 0 } : 'done',
  );
  t.strictSame(outcome, { kind: 'done' });
});

t.test('start wait: the timers of a node that only waits are no progress', async (t) => {
  const { outcome, second } = await waitFor((s) => ({
    step: s < 100 ? 'loading' : 'joining',
    workMs: s * 20,
  }));
  t.strictSame(outcome, { kind: 'late', why: 'no progress for 180 s while joining' });
  t.equal(second, 280);
});

t.test('start wait: work without end is no progress', async (t) => {
  const { outcome } = await waitFor((s) => ({ step: 'loading', workMs: s * 1000 }));
  t.strictSame(outcome, { kind: 'late', why: 'still loading after 1800 s of work' });
});

t.test('start wait: a slow start shows its steps, a quick one nothing', async (t) => {
  const until = (end: number) => (s: number) =>
    s < end ? { step: s < 40 ? 'loading' : 'joining', workMs: 0 } : 'done';
  const { lines } = await waitFor(until(50));
  t.match(lines, [/^3 s {2}loading$/, /^3\d s {2}still loading$/, /^4\d s {2}joining$/]);
  t.equal(lines.length, 3);
  t.strictSame((await waitFor(until(2))).lines, []);
});

t.test('start progress: the step is that which this very process has recorded', async (t) => {
  const dataDir = testdir(t);
  const observe = observeStart(dataDir, process.pid);
  await writeFile(`${dataDir}/${STEP_FILE}`, '1 controllers\n');
  t.match(await observe(), { step: START_STEPS.program }, 'not that of a killed one');
  await recordStep(dataDir, 'replay');
  t.match(await observe(), { step: START_STEPS.replay });
  await writeFile(`${dataDir}/${STEP_FILE}`, '');
  t.match(await observe(), { step: START_STEPS.replay }, 'a file being written changes nothing');
});

t.test('start progress: work is processor time, and ends with the process', async (t) => {
  const program = `while (process.cpuUsage().user < 200_000); console.log(); process.stdin.resume()`;
  const child = spawn(process.execPath, ['-e', program]);
  const observe = observeStart(testdir(t), child.pid ?? 0);
  await once(child.stdout, 'data');
  const workMs = (await observe())?.workMs ?? 0;
  child.stdin.end();
  await once(child, 'exit');
  t.ok(workMs >= 190, `${workMs} ms`);
  t.equal(await observe(), undefined);
});
