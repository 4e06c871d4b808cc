import t from 'tap';
import { type Transition, transition } from '../../../../src/features/volumes/kinds/transitions.ts';
import {
  copyOn,
  type VolumeStatus,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  added,
  advanced,
  after,
  announce,
  branched,
  broken,
  catchingUp,
  closed,
  closing,
  context,
  digested,
  dropped,
  found,
  generation,
  healthy,
  key,
  primaryFailed,
  promoted,
  restored,
  run,
  SIZE,
  scrubbed,
  scrubbing,
  seed,
  three,
  tracked,
  unseeded,
} from './histories.ts';

const on = (
  kind: 'add' | 'remove' | 'promote' | 'reject' | 'retry' | 'abandon' | 'choose',
  node: string,
): Transition => ({ kind, node });
const open = (node: string): Transition => ({ kind: 'open', node, key: 'next' });
const drop = { kind: 'drop', key, link: 3, reason: 'it is slow' } as const;
const caughtUp = { kind: 'caught-up', key, link: 3, receiverKey: 'receiver-b' } as const;
const grow = { kind: 'grow-device', key, sizeBytes: 2 * SIZE } as const;
const crowded = after(restored, ...[...'cdefgh'].map((node) => found(node)));

/** The copies, in capitals if in sync; the primary; its key; the flags. */
function sketch({ copies, primary, isDirty }: VolumeStatus): string {
  const nodes = copies.map(({ node, state }) => (state === 'InSync' ? node.toUpperCase() : node));
  const flags = [primary?.isClosing && 'closing', isDirty && 'dirty'];
  return [nodes.join(''), primary?.node, primary?.key, ...flags].filter(Boolean).join(' ');
}

const ALLOWED: readonly [string, VolumeStatus, Transition, string][] = [
  ['the first copy is in sync once seeded', unseeded, seed, 'A'],
  ['a catch-up ends in sync', catchingUp, caughtUp, 'AB a session dirty'],
  ['a dropped copy is out of date', healthy, drop, 'Ab a session dirty'],
  ['promote ends the session and costs no copy', healthy, on('promote', 'b'), 'AB b dirty'],
  ['open after a crash outdates the others', promoted, open('b'), 'aB b next dirty'],
  ['open after close does not', after(closed, on('promote', 'b')), open('b'), 'AB b next dirty'],
  ['release waits for a session', healthy, { kind: 'release' }, 'AB a session closing dirty'],
  ['release without a session is immediate', promoted, { kind: 'release' }, 'AB dirty'],
  ['close leaves it clean', closing, { kind: 'close', key }, 'AB'],
  ['close after a disk error does not', primaryFailed, { kind: 'close', key }, 'AB dirty'],
  ['abandon does not', closing, on('abandon', 'a'), 'AB dirty'],
  ['the last copy opens despite errors', after(primaryFailed, drop), open('a'), 'Ab a next dirty'],
  ['a third copy is removed', three, on('remove', 'b'), 'AC a session dirty'],
  ['a stale copy may be chosen', dropped, on('choose', 'b'), 'aB dirty'],
  ['in doubt an unlisted copy joins', restored, found('c'), 'ABc a session dirty'],
  ['a choice keeps three copies that were found', crowded, on('choose', 'h'), 'cdH dirty'],
  [
    'a stale copy is removed beside a failed one',
    after(primaryFailed, drop),
    on('remove', 'b'),
    'A a session dirty',
  ],
  ['a primary that has not opened is rejected', promoted, on('reject', 'b'), 'AB b dirty'],
  [
    'an error of the primary costs no copy',
    healthy,
    { kind: 'fail', key, link: 2 },
    'AB a session dirty',
  ],
  ['a copy in sync announces its own file', healthy, announce('b', 3), 'AB a session dirty'],
  ['a stale copy announces a new one', added, announce('b', 3), 'Ab a session dirty'],
  ['growth does not wait for a dropped copy', dropped, grow, 'Ab a session dirty'],
];

const REFUSED: readonly [string, VolumeStatus, Transition][] = [
  ['a branch below feature level 5', healthy, { kind: 'branch', key }],
  ['a scrub below it', healthy, { kind: 'request-scrub' }],
  ['a generation before its branch', tracked, { kind: 'advanced', key, generation }],
  ['an earlier generation', advanced(advanced(branched)), { kind: 'advanced', key, generation }],
  ['a verdict without the digests of a copy', scrubbing, scrubbed],
  ['a verdict on one copy', after(digested, drop), scrubbed],
  ['a verdict of another run', digested, { ...scrubbed, run: 'def' }],
  ['digests of a stale copy', after(scrubbing, drop), { kind: 'digested', node: 'b', run }],
  ['a second copy before the seed', unseeded, on('add', 'b')],
  ['a second copy on a node', healthy, on('add', 'b')],
  ['a fourth copy', three, on('add', 'd')],
  ['a second seed', added, { ...seed, node: 'b' }],
  ['removing the primary', three, on('remove', 'a')],
  ['removing one of two in sync', healthy, on('remove', 'b')],
  ['removing the last sound copy', after(three, broken('a'), broken('b')), on('remove', 'c')],
  ['promote after drop', dropped, on('promote', 'b')],
  ['drop after promote', promoted, drop],
  ['drop by an earlier session', after(healthy, open('a')), { ...drop, link: 5 }],
  ['drop of the primary', healthy, { ...drop, link: 2 }],
  ['open by a secondary', healthy, open('b')],
  ['open while closing', closing, open('a')],
  ['open of a failed copy beside a sound one', primaryFailed, open('a')],
  ['abandon by a secondary', closing, on('abandon', 'b')],
  ['announce for an ended link', dropped, announce('b', 3)],
  ['announce without a session', closed, announce('b', 3)],
  ['another file for a copy in sync', healthy, { ...announce('b', 3), diskId: 'new' }],
  ['caught-up for an ended link', after(dropped, announce('b', 4)), caughtUp],
  ['caught-up for another receiver', catchingUp, { ...caughtUp, receiverKey: 'former' }],
  ['progress of a copy in sync', healthy, { kind: 'progress', key, link: 3, percent: 9 }],
  ['growth before a receiver', catchingUp, grow],
  ['shrinking', dropped, { ...grow, sizeBytes: SIZE / 2 }],
  ['retry without a failure', dropped, on('retry', 'b')],
  ['promote in doubt', restored, on('promote', 'b')],
  ['drop in doubt', restored, drop],
  ['choosing a copy that was not found', restored, on('choose', 'a')],
  ['choosing a copy that never had a file', added, on('choose', 'b')],
  ['an unlisted copy, unless in doubt', healthy, found('c')],
  ['an unlisted node without a file', restored, broken('c')],
  ['a ninth copy in doubt', crowded, found('i')],
  ['release without a primary', closed, { kind: 'release' }],
  ['a second release', closing, { kind: 'release' }],
  ['removing a copy that is not there', healthy, on('remove', 'c')],
  ['promoting the primary, which would end its session', healthy, on('promote', 'a')],
  ['rejecting a secondary', promoted, on('reject', 'a')],
  ['rejecting a primary that has opened', healthy, on('reject', 'a')],
  ['a second rejection', after(promoted, on('reject', 'b')), on('reject', 'b')],
  ['an error on an ended link', dropped, { kind: 'fail', key, link: 3 }],
  [
    'growth before a copy in sync has a receiver',
    after(closed, on('promote', 'a'), open('a')),
    { ...grow, key: 'next' },
  ],
];

t.test('transitions: each leads to its state', async (t) => {
  for (const [claim, status, change, expected] of ALLOWED) {
    t.equal(sketch(after(status, change)), expected, claim);
  }
});

t.test('transitions: what could lose a write or has no meaning is refused', async (t) => {
  for (const [what, status, change] of REFUSED) {
    t.equal(transition(status, change, context), undefined, what);
  }
});

t.test('transitions: no link is used twice', async (t) => {
  const links = ({ copies }: VolumeStatus) => copies.map(({ link }) => link);
  t.same(links(dropped), [2, 4]);
  t.same(links(after(dropped, open('a'))), [5, 6]);
  t.same(links(after(dropped, on('remove', 'b'), on('add', 'b'))), [2, 5]);
});

t.test('transitions: progress marks a file that is no whole file system', async (t) => {
  t.equal(copyOn(catchingUp, 'b')?.progress, 0, 'a new file');
  const replaced = after(dropped, { ...announce('b', 4), diskId: 'new' });
  t.equal(copyOn(replaced, 'b')?.progress, 0, 'a new disk');
  t.equal(copyOn(after(catchingUp, drop), 'b')?.progress, 0, 'an interrupted catch-up');
  t.equal(copyOn(after(dropped, announce('b', 4)), 'b')?.progress, undefined, 'an older copy');
});

t.test('transitions: a failed copy stays so until a retry', async (t) => {
  const failed = after(healthy, { kind: 'fail', key, link: 3 });
  t.has(copyOn(failed, 'b'), { state: 'OutOfDate', failedAt: context.now, link: 4 });
  t.equal(copyOn(after(failed, on('retry', 'b')), 'b')?.failedAt, undefined);
});

t.test('transitions: a choice adopts the cluster, and the epoch and size on disk', async (t) => {
  const reports = [found('a', { epoch: 20 }), found('b', { diskId: 'new', sizeBytes: 2 * SIZE })];
  const chosen = after(restored, ...reports, on('choose', 'b'));
  t.has(chosen, { cluster: context.cluster, epoch: 21, deviceBytes: 2 * SIZE });
  t.equal(copyOn(chosen, 'b')?.diskId, 'new');
  t.notOk(chosen.copies.some((copy) => copy.found));
});

t.test('transitions: a copy is out of date since its first drop', async (t) => {
  const sinceOf = (status: VolumeStatus) =>
    copyOn(transition(status, drop, { ...context, now: 'later' }), 'b')?.since;
  t.equal(sinceOf(healthy), 'later');
  t.equal(sinceOf(catchingUp), context.now);
});
