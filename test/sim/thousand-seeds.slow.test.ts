/** A thousand small simulations, including those of the gate. */

import t from 'tap';
import { LASTING_FAULTS } from './lasting-faults.ts';
import { keepsItsLaws } from './many-seeds.ts';

const SEEDS = 1000;
const THREADS = 2;

// Only the test runner's deadline applies.
t.setTimeout(0);

/** Events that must have occurred in some run: a simulation without faults proves nothing. */
const EXPECTED = [
  'loss',
  'replay',
  'reorder',
  'link full',
  'cut parcel',
  'clogged parcel',
  'swizzle clog',
  'partition size',
  'partition coin',
  'partition single',
  'partition symmetric',
  'partition one-way',
  'connection broken',
  'disk stall',
  'slow write',
  'process ended by itself',
  'crash',
  'crash of all',
  'power failure',
  'process killed',
  'orderly end',
  'crash with unsynced writes',
  'torn file',
  'pause',
  'sleep',
  'read by lease',
  'slow loop',
  'clock jump',
  'upgrade',
  'level reached',
  'blackout',
  'join',
  'order add',
  'order remove',
  'add-learner',
  'add-voter',
  'remove',
  'joint change',
  'change dropped',
  'transfer',
  'hint forget',
  'hint campaign',
  'snapshot taken',
  'snapshot installed',
  'compaction',
  'key rotate',
  'flood',
  'write committed',
  'write conflict',
  'write unanswered',
  'transact outcome-unknown',
  'singleton claimed',
  'singleton committed',
  'watch batch',
  'watch too old',
  'history linearizable',
  'disk lost',
  'disk damage flipped',
  'disk damage refused',
  'release refused',
  'singleton fenced',
  'singleton deaf',
  'watch jumped',
  'disk trouble unreadable',
  'disk trouble full',
  'disk trouble failing',
  'hint unreachable',
  'new address',
  'rollback',
  'partition leader',
  'key enable',
  'rotation start',
  'rotation finish',
  'rotation revoke',
  'guest joined',
  'guest removed',
  'replica joined',
  'trusted worker joined',
  'untrusted worker joined',
  'worker moved',
  'worker promoted',
  'node removed',
  'add-witness',
  'leave behind',
  'witness elected',
  'witness key changed',
  'snapshot from a witness',
  'snapshot installed by a witness',
  'fail-over from rest',
  'fail-over to a replica that is behind',
  'stuck voter in the quorum',
  'progress amid lasting faults',
  ...LASTING_FAULTS.map((fault) => `lasting fault ${fault}`),
];

t.test(`sim: the product violates no law and recovers under ${SEEDS} seeds`, async (t) => {
  const sum = await keepsItsLaws(t, SEEDS, THREADS);
  const missing = EXPECTED.filter((what) => sum.count(what) === 0);
  t.same(missing, [], 'faults of every kind occurred');
  for (const kind of ['crash', 'pause', 'cut']) {
    t.ok(
      sum.counts().some((what) => what.startsWith(`strike ${kind}`)),
      `strikes of kind ${kind}`,
    );
  }
});
