import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { Cohorts } from '../../../src/api/server/cohorts.ts';

/** Notes two steps, with an `await` between them. */
async function write(cohorts: Cohorts, name: string, steps: string[]): Promise<void> {
  await cohorts.join();
  steps.push(`decode ${name}`);
  await Promise.resolve();
  steps.push(`admit ${name}`);
}

t.test('cohorts: writes from separate events of one turn take each step together', async (t) => {
  const cohorts = new Cohorts();
  cohorts.join();
  const steps: string[] = [];
  await Promise.all(['a', 'b'].map((name) => nextTurn().then(() => write(cohorts, name, steps))));
  t.strictSame(steps, ['decode a', 'decode b', 'admit a', 'admit b']);
});

t.test('cohorts: writes that come one at a time do not wait for the end of the turn', async (t) => {
  const cohorts = new Cohorts();
  t.equal(cohorts.join(), undefined);
  t.type(cohorts.join(), Promise);
  cohorts.leave();
  cohorts.leave();
  t.type(cohorts.join(), Promise, 'the first of a further burst');
  cohorts.leave();
  t.equal(cohorts.join(), undefined);
});

t.test('cohorts: full ones begin at once, and nobody waits for a later turn', async (t) => {
  const cohorts = new Cohorts();
  cohorts.join();
  let begun = 0;
  for (let count = 0; count < 100; count++) void cohorts.join()?.then(() => begun++);
  await Promise.resolve();
  t.equal(begun, 96);
  await nextTurn();
  t.equal(begun, 100);
});
