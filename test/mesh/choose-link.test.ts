import fc from 'fast-check';
import t from 'tap';
import { type Choosable, chooseLink } from '../../src/mesh/link-choice.ts';

const DIRECT = { via: undefined, isViaWitness: false, isSpare: false };

t.test('choose link: both ends of the same connections choose the same one', async () => {
  const connection = fc.record({
    dialledByA: fc.boolean(),
    sequence: fc.nat(5),
    via: fc.constantFrom(undefined, 'node', 'witness'),
    isSpare: fc.boolean(),
  });
  const unique = {
    selector: (c: { dialledByA: boolean; sequence: number }) => `${c.dialledByA} ${c.sequence}`,
    maxLength: 6,
  };
  fc.assert(
    fc.property(
      fc.uniqueArray(connection, unique),
      fc.shuffledSubarray(['a', 'b'], { minLength: 2 }),
      (connections, [a, b]) => {
        const seenFrom = (peer: string, isA: boolean) =>
          connections.map(
            ({ dialledByA, sequence, via, isSpare }): Choosable & { key: string } => ({
              key: `${dialledByA} ${sequence}`,
              peer,
              via,
              isViaWitness: via === 'witness',
              isSpare,
              usable: true,
              dialledByUs: dialledByA === isA,
              sequence,
            }),
          );
        if (a === undefined || b === undefined) return false;
        const byA = chooseLink(seenFrom(b, true), a);
        const byB = chooseLink(seenFrom(a, false).reverse(), b);
        return byA?.key === byB?.key;
      },
    ),
  );
});

t.test('choose link: an unusable link is not chosen', async (t) => {
  const link = { ...DIRECT, peer: 'b', usable: false, dialledByUs: true, sequence: 9 };
  const other = { ...DIRECT, peer: 'b', usable: true, dialledByUs: false, sequence: 0 };
  t.equal(chooseLink([link, other], 'a'), other);
  t.equal(chooseLink([link], 'a'), undefined);
});
