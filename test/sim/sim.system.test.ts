/** A thousand small simulations, including those of the gate. */

import t from 'tap';
import { keepsItsLaws } from './many-seeds.ts';

const SEEDS = 1000;

// Only the test runner's deadline applies.
t.setTimeout(0);

t.test(`sim: the product violates no law and recovers under ${SEEDS} seeds`, (t) =>
  keepsItsLaws(t, SEEDS),
);
