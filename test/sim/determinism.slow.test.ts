/** A seed decides everything in a simulation, so that a failure can be replayed. */

import { createHash } from 'node:crypto';
import t from 'tap';
import { type RunOptions, runSeed } from './simulation.ts';

const short: RunOptions = { seconds: 5 };

/** Returns the whole trace of a seed as one hash. */
async function storyOf(seed: number): Promise<{ readonly lines: number; readonly hash: string }> {
  const hash = createHash('sha256');
  let lines = 0;
  const trace = (line: string) => {
    lines++;
    hash.update(`${line}\n`);
  };
  await runSeed(seed, { ...short, trace });
  return { lines, hash: hash.digest('hex') };
}

t.test('sim: runs are deterministic, with and without a trace', async (t) => {
  for (const seed of [3, 14, 20, 59]) {
    const [first, second] = [await storyOf(seed), await storyOf(seed)];
    t.ok(first.lines > 100, 'the trace tells what happens');
    t.same(first, second, 'the same seed prints the same trace twice');
    const silent = await runSeed(seed, short);
    const heard = await runSeed(seed, { ...short, trace: () => {} });
    t.same(silent, heard, 'the trace changes nothing');
  }
});

t.test('sim: another seed gives another run', async (t) => {
  t.not((await storyOf(1)).hash, (await storyOf(2)).hash);
});
