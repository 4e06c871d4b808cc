import t from 'tap';
import { diskSilence } from '../../../src/consensus/read-barrier.ts';
import type { ConsensusStatus } from '../../../src/consensus/types.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { ApiFitness } from '../../../src/node/serving/api-fitness.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

/**
 * Plays one second for each letter: `.` is healthy, `L` has no leader, `D` has a hung disk, `O` has
 * evidence of an outdated state, `P` is starved of processor time, `T` has a stuck consensus
 * thread. Returns a letter for each second: `+` is fit as the listeners know it, `-` is unfit, `S`
 * sheds its clients.
 */
function play(seconds: string, role = 'follower'): string {
  const clock = new VirtualClock();
  let [now, known, hasShed] = ['.', '-', false];
  const consensus = {
    status: () =>
      ({
        leader: now === 'L' ? undefined : 'a',
        role,
      }) as unknown as ConsensusStatus,
    diskSilence: () => diskSilence(now === 'D' ? 60_000 : 0),
  };
  const symptom = () =>
    ({ part: now === 'P' ? 'processor' : 'cluster-state', kind: 'hung', detail: '' }) as const;
  const evidence = { symptoms: () => ('OP'.includes(now) ? [symptom()] : []) };
  const consensusOverdueMs = () => (now === 'T' ? 60_000 : 0);
  const fitness = new ApiFitness({
    consensus,
    consensusOverdueMs,
    evidence,
    clock,
    log: silentLogger,
  });
  fitness.follow(() => {
    known = fitness.isFit() ? '+' : '-';
  });
  fitness.onShed(() => {
    hasShed = true;
  });
  return seconds.replace(/./g, (letter) => {
    [now, hasShed] = [letter, false];
    clock.advance(1000);
    return hasShed ? 'S' : known;
  });
}

for (const [claim, seconds, expected] of [
  ['an election moves no client', '......LL......', '---+++++++++++'],
  [
    'clients leave a replica without a leader, and again if they return',
    '......LLLLLLLLLL.....',
    '---+++++-S----S----++',
  ],
  ['clients leave a replica whose state is outdated', '......OOOOO', '---+++++-S-'],
  ['clients leave a starved replica', '......PPPPP', '---+++++-S-'],
  ['clients leave a replica whose disk hangs', '......DDDDD', '---+++++-S-'],
  ['clients leave a replica that keeps losing its leader', '......L.L.L.L.L.', '---+++++++--S---'],
] as const) {
  t.test(`api-fitness: ${claim}`, async (t) => t.equal(play(seconds), expected));
}

t.test('api-fitness: the leader keeps its clients while its disk hangs', async (t) => {
  t.equal(play('......DDDDD', 'leader'), '---++++++++');
});

t.test('api-fitness: clients leave a replica whose consensus thread is stuck', async (t) => {
  t.equal(play('......TTTTT'), '---+++++-S-');
  t.equal(play('......TTTTT', 'leader'), '---+++++-S-', 'its last known role no longer counts');
});
