import t from 'tap';
import {
  branchOf,
  isBehind,
  isUnrecorded,
} from '../../../../src/features/volumes/kinds/generations.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { BRANCHES_MAX } from '../../../../src/resources/storage/replicated/limits.ts';
import type { VolumeStatus } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { advanced, after, tracked } from './histories.ts';

const currentOf = ({ generations }: VolumeStatus) => generations?.current;

/** The statuses after each of `length` sessions or generations. It begins with a session. */
function history(from: VolumeStatus, name: string, length: number, seed: number): VolumeStatus[] {
  const random = seededRandom(seed);
  let status = from;
  return Array.from({ length }, (_, at) => {
    const key = `${name}${at}`;
    if (at === 0 || random.chance(0.5)) {
      status = after(status, { kind: 'open', node: 'a', key }, { kind: 'branch', key });
    }
    status = advanced(status);
    return status;
  });
}

t.test('generations: each earlier one is behind and none unrecorded, however old', async (t) => {
  const statuses = history(tracked, 'session', 4 * BRANCHES_MAX, 1);
  const last = statuses.pop() ?? tracked;
  t.equal(last.generations?.branches.length, BRANCHES_MAX);
  t.ok(statuses.every((one) => isBehind(last, currentOf(one))));
  t.notOk(statuses.some((one) => isUnrecorded(last, currentOf(one))));
  t.notOk(isBehind(last, currentOf(last)));
});

t.test(
  'generations: a lost history is told from the one that went on, whichever is longer',
  async (t) => {
    for (let seed = 1; seed <= 30; seed++) {
      const random = seededRandom(seed);
      const fork = history(tracked, 'common', random.int(1, 90), seed).at(-1) ?? tracked;
      const lost = history(fork, 'lost', random.int(1, 90), seed).map(currentOf);
      const kept = [fork, ...history(fork, 'kept', random.int(1, BRANCHES_MAX), seed)];
      t.ok(kept.every((status) => lost.every((held) => isUnrecorded(status, held))));
    }
  },
);

t.test('generations: an image needs one only once one is recorded', async (t) => {
  const [status = tracked] = history(tracked, 'session', 1, 1);
  t.notOk(isBehind(tracked, undefined));
  t.ok(isBehind(status, undefined));
  const next = { ...branchOf(status, 'session0'), count: 9 };
  t.notOk(isBehind(status, next) || isUnrecorded(status, next), 'a power cut before its record');
});
