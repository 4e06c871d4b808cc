import t, { type Test } from 'tap';
import type { ConsensusStatus } from '../../src/consensus/types.ts';
import { lostWitnesses } from '../../src/diagnostics/overview/compose.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { putMember, putRecord } from '../../src/membership/members.ts';
import { readWitnessFaults, watchWitnessFaults } from '../../src/membership/witness-faults.ts';
import { witnessKey } from '../../src/membership/witness-records.ts';
import { createLocalStore } from '../support/local-store.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const MEMBER = { peer: 'a', node: 'node1', api: '', addresses: [], start: 1, incarnation: 'first' };

/** The replica `a` with the witness `w`, whose state is in `world`. */
async function bench(t: Test) {
  const clock = new VirtualClock();
  const store = createLocalStore();
  const world = {
    leads: true,
    commit: 10,
    match: 10,
    state: 'replicate',
    voters: ['a', 'b', 'w'],
    link: { connected: true } as { connected: boolean; via?: string },
  };
  const status = () => {
    const { leads, commit, match, state, voters } = world;
    const progress = leads ? [{ node: 'w', match, state }] : [];
    return {
      nodeId: 'a',
      leader: leads ? 'a' : 'b',
      commit,
      progress,
      confState: { voters },
    } as unknown as ConsensusStatus;
  };
  const peers = () => [{ peer: 'w', ...world.link, witness: true as const, addresses: [] }];
  type Handler = (body: unknown, from: string) => unknown;
  const handlers: Handler[] = [];
  const serve = (_: unknown, handler: Handler) => void handlers.push(handler);
  const report = (isExhausted: boolean, from = 'w') => handlers[0]?.({ isExhausted }, from);
  const mesh = { self: 'a', incarnation: 'first', peers };
  const inbox = { serve: serve as never };
  await putMember(store, MEMBER);
  t.teardown(watchWitnessFaults({ mesh, inbox, consensus: { status }, store, clock, log }));
  t.equal(clock.msToNext(), undefined, 'no timer runs without a witness');
  const record = { node: 'far', peer: 'w', addresses: [] };
  await store.transact({ checks: [], operations: [putRecord(witnessKey('far'), record)] });
  const faultAfter = async (seconds: number, each = () => {}) => {
    for (let left = seconds; left > 0; left--) {
      each();
      clock.advance(1000);
      await new Promise(setImmediate);
    }
    return readWitnessFaults(store, new Set(['a'])).get('w');
  };
  return { store, world, faultAfter, report };
}

t.test('witness faults: a witness that stores nothing is named, until it does again', async (t) => {
  const { store, world, faultAfter } = await bench(t);
  const revision = store.revision();
  t.equal(await faultAfter(60), undefined, 'an idle witness has nothing to store');
  t.equal(store.revision(), revision, 'and causes no write');
  world.commit++;
  t.equal(await faultAfter(6), undefined);
  const fault = String(await faultAfter(8));
  t.match(lostWitnesses('n1', [{ node: 'far', voter: true, connected: true, fault }]), [
    {
      reason: 'WitnessImpaired',
      cause: /^The witness far, which is a voter, stores no new entries/,
    },
  ]);
  world.match++;
  t.equal(await faultAfter(3), undefined);
});

t.test('witness faults: a report of no descriptors counts until it ends or expires', async (t) => {
  const { faultAfter, report } = await bench(t);
  await faultAfter(2);
  report(true, 'b');
  t.equal(await faultAfter(3), undefined, 'only a witness can report');
  report(true);
  t.match(await faultAfter(3), /^can open no file/);
  report(false);
  t.equal(await faultAfter(3), undefined);
  report(true);
  t.ok(await faultAfter(20));
  t.equal(await faultAfter(8), undefined);
});

t.test('witness faults: a slow witness has none', async (t) => {
  const { world, faultAfter } = await bench(t);
  Object.assign(world, { commit: 1000, state: 'snapshot' });
  t.equal(await faultAfter(60), undefined);
  Object.assign(world, { match: 500, state: 'replicate' });
  t.equal(await faultAfter(60, () => void world.match++), undefined);
});

t.test('witness faults: every replica learns of the cut link of another voter', async (t) => {
  const { world, faultAfter } = await bench(t);
  Object.assign(world, { leads: false, link: { connected: false } });
  t.equal(await faultAfter(6), undefined, 'the witness may be restarting');
  t.equal(await faultAfter(8), 'has no link to node1');
  world.link = { connected: true, via: 'b' };
  t.equal(await faultAfter(14), 'reaches node1 only through another node');
  world.voters = ['b', 'c', 'w'];
  t.equal(await faultAfter(3), undefined, 'the link of a learner does not matter');
});

t.test('witness faults: the findings of a replica end with its process', async (t) => {
  const { store, world, faultAfter } = await bench(t);
  world.link = { connected: false };
  t.ok(await faultAfter(14));
  t.equal(readWitnessFaults(store, new Set()).size, 0, 'the replica is away');
  await putMember(store, { ...MEMBER, start: 2, incarnation: 'second' });
  t.equal(await faultAfter(0), undefined, 'it has returned, perhaps with an older release');
});
