import fc from 'fast-check';
import t from 'tap';
import { fitsWildcard } from '../../../../../src/features/chaos/faults/proxy/wildcard.ts';
import { withoutHang } from '../../../../support/until.ts';

const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 7 });

t.test('wildcard: agrees with a regular expression', async (t) => {
  const agrees = fc.property(textOf('a', 'b', '*', '?'), textOf('a', 'b', '*'), (pattern, text) => {
    const twin = new RegExp(`^${pattern.replaceAll('?', '.').replaceAll('*', '.*')}$`);
    return fitsWildcard(pattern, text) === twin.test(text);
  });
  t.doesNotThrow(() => fc.assert(agrees, { numRuns: 5000 }));
});

t.test('wildcard: many stars do not take exponential time', async (t) => {
  withoutHang('fitsWildcard', () => t.notOk(fitsWildcard(`${'*a'.repeat(99)}b`, 'a'.repeat(9999))));
});
