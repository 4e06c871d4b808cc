/** Shrinks a failing run to its essential faults, with a mutant. */

import t from 'tap';
import { mutants } from './mutants.ts';
import { cutOptions, replayCommand, shrink, whole } from './shrink.ts';
import { runSeed } from './simulation.ts';
import { switches } from './switches.ts';
import { loadProduct } from './world/product.ts';

/** A seed with many faults in a short time. */
const EVENTFUL = 17;

t.test('sim: a failing run is shrunk, and the rest fails the same way again', async (t) => {
  const fault = mutants.find(({ name }) => name === 'a read is not confirmed by a quorum');
  const product = await loadProduct(fault?.edits ?? []);
  const base = { product, seconds: 4 };
  let seed = 24;
  for (;;) {
    const { failure, blows } = await runSeed(seed, base);
    if (failure !== undefined && blows > 0) break;
    seed++;
  }
  const shrunk = await shrink(seed, base, { runsMax: 120 });
  if (shrunk === undefined) return t.fail('it did not fail any more');
  const { cut, failure } = shrunk;
  t.equal(failure.checker, 'reads', 'with the same law');
  t.ok(cut.off.length > (2 * Object.keys(switches).length) / 3, `without ${cut.off}`);
  t.equal(shrunk.blows, 0, 'none of the troubles was needed');
  t.ok((cut.clients ?? 9) <= 3, 'a few clients are enough');
  const again = await runSeed(seed, cutOptions(cut, base));
  t.same(again.failure?.facts, failure.facts, 'told again it is the same');
  const command = replayCommand(seed, 4, cut);
  t.match(command, `--seeds 1 --from ${seed} --seconds 4 --trace --off ${cut.off.join()}`);
});

t.test('sim: a passing run is not shrunk', async (t) => {
  t.equal(await shrink(1, { seconds: 2 }, { runsMax: 5 }), undefined);
});

t.test('sim: every switch disables its faults, and the others remain', async (t) => {
  const plain = await runSeed(EVENTFUL, { seconds: 2 });
  t.ok(plain.blows > 5, 'there is something to take away');
  for (const name of Object.keys(switches)) {
    const options = cutOptions({ ...whole, off: [name] }, { seconds: 2 });
    const { failure } = await runSeed(EVENTFUL, options);
    t.equal(failure, undefined, name);
  }
  t.throws(() => cutOptions({ ...whole, off: ['weather'] }, {}), /there is no switch weather/);
  t.equal(plain.failure, undefined);
});
