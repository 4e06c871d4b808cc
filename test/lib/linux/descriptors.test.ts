import t from 'tap';
import { hasFreeDescriptors } from '../../../src/lib/linux/descriptors.ts';
import { startProgram } from '../../../src/lib/linux/program.ts';
import { withFreeDescriptors } from '../../support/descriptors.ts';

t.test('descriptors: the free ones are counted, and stay free', async (t) => {
  const ask = async () => [6, 5, 5].map(hasFreeDescriptors);
  t.same(await withFreeDescriptors(5, ask), [false, true, true]);
  t.equal(await withFreeDescriptors(0, async () => hasFreeDescriptors(1)), false);
});

t.test('descriptors: a program that gets only some of its pipes leaves none open', async (t) => {
  await withFreeDescriptors(5, async () => {
    t.throws(() => startProgram('true', []), { code: 'command-failed' });
    t.ok(hasFreeDescriptors(5));
  });
});
