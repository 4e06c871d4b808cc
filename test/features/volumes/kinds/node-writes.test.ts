import t from 'tap';
import { isTransitionOf } from '../../../../src/features/volumes/kinds/node-writes.ts';
import type { Transition } from '../../../../src/features/volumes/kinds/transitions.ts';
import type { VolumeStatus } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  added,
  after,
  announce,
  branched,
  broken,
  catchingUp,
  context,
  digested,
  dropped,
  generation,
  healthy,
  key,
  promoted,
  run,
  scrubbed,
  scrubbing,
  seed,
  tracked,
  unseeded,
} from './histories.ts';

const found = {
  diskId: 'disk-b',
  epoch: 9,
  wasInSync: true,
  sizeBytes: 1,
  modifiedAt: context.now,
};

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
  [healthy, { kind: 'track-generations' }, ''],
  [tracked, { kind: 'branch', key }, 'a'],
  [branched, { kind: 'advanced', key, generation }, 'a'],
  [tracked, { kind: 'fail-file-system', key }, 'a'],
  [tracked, { kind: 'doubt', node: 'b', found }, 'b'],
  [tracked, { kind: 'request-scrub' }, ''],
  [digested, { kind: 'begin-scrub', node: 'a', run: 'def' }, 'a'],
  [scrubbing, { kind: 'digested', node: 'b', run }, 'b'],
  [scrubbing, { kind: 'scrub-failed', node: 'b', run, error: 'unreadable' }, 'ab'],
  [digested, scrubbed, 'a'],
];

t.test('replicated volumes: no node promotes itself, or calls its own copy in sync', async (t) => {
  for (const [old, change, expected] of CASES) {
    const writers = [...'abc'].filter((node) =>
      isTransitionOf({ node, cluster: context.cluster }, old, after(old, change)),
    );
    t.equal(writers.join(''), expected, change.kind);
  }
});
