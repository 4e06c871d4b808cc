import t from 'tap';
import { isTransitionOf } from '../../../../src/resources/storage/replicated/node-writes.ts';
import type { VolumeStatus } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import type { Transition } from '../../../../src/resources/storage/replicated/transitions.ts';
import {
  added,
  after,
  announce,
  broken,
  catchingUp,
  context,
  dropped,
  healthy,
  key,
  promoted,
  seed,
  unseeded,
} from './histories.ts';

/** The primary is a, unless b is promoted. Node c has no copy. */
const CASES: readonly [VolumeStatus, Transition, writers: string][] = [
  [unseeded, seed, 'a'],
  [added, announce('b', 3), 'b'],
  [catchingUp, { kind: 'progress', key, link: 3, percent: 40 }, 'a'],
  [catchingUp, { kind: 'caught-up', key, link: 3, receiverKey: 'receiver-b' }, 'a'],
  [healthy, { kind: 'drop', key, link: 3, reason: 'it is slow' }, 'a'],
  [healthy, { kind: 'fail', key, link: 3 }, 'a'],
  [healthy, broken('b'), 'b'],
  [healthy, { kind: 'promote', node: 'b' }, ''],
  [healthy, { kind: 'add', node: 'c' }, ''],
  [dropped, { kind: 'remove', node: 'b' }, ''],
  [promoted, { kind: 'open', node: 'b', key: 'next' }, 'b'],
];

t.test('replicated volumes: no node promotes itself, or calls its own copy in sync', async (t) => {
  for (const [old, change, expected] of CASES) {
    const writers = [...'abc'].filter((node) =>
      isTransitionOf({ node, cluster: context.cluster }, old, after(old, change)),
    );
    t.equal(writers.join(''), expected, change.kind);
  }
});
