import t, { type Test } from 'tap';
import type { ConsensusStatus, LeadershipEvent } from '../../src/consensus/types.ts';
import { lostWitnesses } from '../../src/diagnostics/overview/compose.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { putRecord } from '../../src/membership/members.ts';
import { readWitnessFaults, watchWitnessFaults } from '../../src/membership/witness-faults.ts';
import { witnessKey } from '../../src/membership/witness-records.ts';
import { createLocalStore } from '../support/local-store.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** A leader of term 2 with the witness `w`, whose state is in `world`. */
async function bench(t: Test) {
  const clock = new VirtualClock();
  const store = createLocalStore();
  const world = { commit: 10, match: 10, state: 'replicate', connected: true };
  let emit = (_: LeadershipEvent) => {};
  const consensus = {
    status: () =>
      ({
        term: 2,
        commit: world.commit,
        progress: [{ node: 'w', ...world }],
      }) as unknown as ConsensusStatus,
    onLeadership: (listener: typeof emit) => {
      emit = listener;
      return () => {};
    },
  };
  const peers = () => [
    { peer: 'w', connected: world.connected, witness: true as const, addresses: [] },
  ];
  t.teardown(watchWitnessFaults({ mesh: { peers }, consensus, store, clock, log }));
  const lead = (kind: 'gained' | 'lost') => emit({ kind, term: consensus.status().term });
  lead('gained');
  t.equal(clock.msToNext(), undefined, 'no timer runs without a witness');
  const record = { node: 'far', peer: 'w', addresses: [] };
  await store.transact({ checks: [], operations: [putRecord(witnessKey('far'), record)] });
  const faultAfter = async (seconds: number, each = () => {}) => {
    for (let left = seconds; left > 0; left--) {
      each();
      clock.advance(1000);
      await new Promise(setImmediate);
    }
    return readWitnessFaults(store, 2)['w'];
  };
  return { clock, store, world, lead, faultAfter };
}

t.test('witness faults: a witness that stores nothing is named, until it does again', async (t) => {
  const { clock, store, world, lead, faultAfter } = await bench(t);
  const revision = store.revision();
  t.equal(await faultAfter(60), undefined, 'an idle witness has nothing to store');
  t.equal(store.revision(), revision, 'and causes no write');
  world.commit++;
  t.equal(await faultAfter(6), undefined);
  const fault = await faultAfter(8);
  t.match(
    lostWitnesses('n1', [{ node: 'far', voter: true, connected: true, fault: String(fault) }]),
    [
      {
        reason: 'WitnessImpaired',
        cause: /^The witness far, which is a voter, stores no new entries/,
      },
    ],
  );
  t.same(readWitnessFaults(store, 3), {}, 'the finding is void under the next leader');
  world.match++;
  t.equal(await faultAfter(3), undefined);
  lead('lost');
  t.equal(clock.msToNext(), undefined, 'only a leader watches');
});

t.test('witness faults: a slow witness has none', async (t) => {
  const { world, faultAfter } = await bench(t);
  Object.assign(world, { commit: 1000, state: 'snapshot' });
  t.equal(await faultAfter(60), undefined);
  Object.assign(world, { match: 500, state: 'replicate' });
  t.equal(await faultAfter(60, () => void world.match++), undefined);
});

t.test('witness faults: every replica learns that the leader has no link to it', async (t) => {
  const { world, faultAfter } = await bench(t);
  world.connected = false;
  t.equal(await faultAfter(14), 'has no link to the leader');
});
