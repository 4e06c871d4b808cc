/** The table of mutants. It is in the gate, since a change of any source file can outdate an edit. */

import { readFileSync } from 'node:fs';
import t from 'tap';
import { mutants } from './mutants.ts';

t.test('sim: every edit of every mutant matches the source once', async (t) => {
  const misfits = mutants
    .flatMap(({ edits }) => edits)
    .filter(
      ({ file, find }) =>
        readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8').split(find).length !== 2,
    );
  t.same(misfits, []);
});

t.test('sim: every mutant has a unique name', async (t) => {
  const names = mutants.map(({ name }) => name);
  t.equal(new Set(names).size, names.length);
});
