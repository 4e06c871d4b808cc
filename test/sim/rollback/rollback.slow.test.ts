/** ROLLBACK_SEED=n runs that seed alone, and prints its trace. */

import t from 'tap';
import { tryMutant } from '../mutation-run.ts';
import { rollbackMutants } from './mutants.ts';
import { runRollback } from './rollback-run.ts';

const SEEDS = 40;
const chosen = Number(process.env['ROLLBACK_SEED'] ?? 0);

t.test('sim: a disk that went back in time loses no write in silence', async (t) => {
  let forks = 0;
  for (let seed = chosen || 1; seed <= (chosen || SEEDS); seed++) {
    const { failure, counts } = await runRollback(seed, chosen ? { trace: console.error } : {});
    t.equal(failure, undefined, `seed ${seed}`);
    forks += counts.get('writes that only a refused member has') ?? 0;
  }
  if (!chosen) t.ok(forks > SEEDS / 4, `the history forked in ${forks} runs`);
});

for (const mutant of chosen ? [] : rollbackMutants) {
  t.test(`sim: it is detected if ${mutant.name}`, async (t) => {
    const { caught } = await tryMutant(mutant, { from: 1, seeds: 200 });
    t.ok(caught, `${caught?.law} at seed ${caught?.seed}`);
  });
}
