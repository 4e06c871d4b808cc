import t from 'tap';
import { chooseRun } from '../../../../src/features/backups/restic/choose-run.ts';

t.test('restic: a complete run that is days behind is taken only by its name', async (t) => {
  const old = { site: 'a', schedule: 's', run: 'old', index: 'i', timeMs: 0, isComplete: true };
  const runs = [{ ...old, run: 'new', timeMs: 72 * 3_600_000, isComplete: false }, old];
  t.throws(() => chooseRun(runs, {}), /old, is days older than the partial run new/);
  t.equal(chooseRun(runs, { run: 'old' }), old);
});
