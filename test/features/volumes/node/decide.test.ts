import t from 'tap';
import { decide, MISSING, mayRelease } from '../../../../src/features/volumes/node/decide.ts';
import type {
  Disk,
  Local,
  ReceiverState,
  SessionState,
} from '../../../../src/features/volumes/node/steps.ts';
import {
  copyOn,
  type ReplicatedVolume,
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
  receiverOn,
  restored,
  SIZE,
  scrubbed,
  three,
  tracked,
  unseeded,
} from '../kinds/histories.ts';

/** `file` changes a disk that agrees with the status. `wantedBytes` is the size in the spec. */
type Given = Partial<Local> & { readonly file?: Partial<Disk>; readonly wantedBytes?: number };
type Row = readonly [claim: string, status: VolumeStatus | undefined, given: Given, step: string];

const peer = { link: 3, receiver: receiverOn('b') };
const graph = { sizeBytes: SIZE, links: [3] };
const session = (fields: Partial<SessionState> = {}): Given => ({
  session: { key, phase: 'mounted', graph, peers: [peer], caughtUp: [], grownBytes: 0, ...fields },
});
const receiver = (fields: Partial<ReceiverState> = {}): Given => ({
  receiver: { ...peer, primaryKey: key, isRunning: true, ...fields },
});
const fresh = session({ key: 'next', phase: 'new', graph: undefined, peers: [] });
const alone = session({ graph: { ...graph, links: [] }, peers: [] });
const noDisk: Given = { disk: undefined };
const larger: Given = { wantedBytes: 2 * SIZE, file: { sizeBytes: 2 * SIZE } };
const reopened = after(
  closed,
  { kind: 'promote', node: 'a' },
  { kind: 'open', node: 'a', key: 'next' },
);
const restarted = after(healthy, { ...announce('b', 3), receiver: receiverOn('new') });
const peerGrown = after(healthy, announce('b', 3, 2 * SIZE));
const deviceGrown = after(peerGrown, { kind: 'grow-device', key, sizeBytes: 2 * SIZE });
const wide = { graph: { ...graph, sizeBytes: 2 * SIZE } };

/** The kind of the step, with the transition or the links that it names. */
function stepOf(node: string, status: VolumeStatus | undefined, given: Given): string {
  const { cluster, now } = context;
  const disk: Disk = {
    id: `disk-${node}`,
    volumeUid: 'uid',
    createdAt: now,
    modifiedAt: now,
    sizeBytes: SIZE,
    cluster,
    epoch: status?.epoch ?? 0,
    wasInSync: copyOn(status, node)?.state === 'InSync',
    ...given.file,
  };
  const spec = { sizeBytes: given.wantedBytes ?? SIZE };
  const volume = status && ({ metadata: { uid: 'uid' }, spec, status } as ReplicatedVolume);
  const nothing = { session: undefined, receiver: undefined, unreachable: [], postponed: [] };
  const step = decide(volume, { node, cluster, disk, ...nothing, ...given });
  if (step.kind === 'connect') return `connect [${step.peers.map(({ link }) => link)}]`;
  if (step.kind === 'start-receiver' && step.withDigests) return 'start-receiver with digests';
  return step.kind === 'write' ? `write ${step.change.kind}` : step.kind;
}

function table(name: string, node: string, rows: readonly Row[]): void {
  t.test(`decide: ${name}`, async (t) => {
    for (const [claim, status, given, step] of rows)
      t.equal(stepOf(node, status, given), step, claim);
  });
}

table('a primary opens, mounts and closes in order', 'a', [
  ['the first file is made', unseeded, noDisk, 'seed'],
  ['and recorded', unseeded, {}, 'write seed'],
  ['a lost session is replaced', healthy, {}, 'new-session'],
  ['a new session opens', healthy, fresh, 'write open'],
  ['but not on a failed disk beside a sound one', primaryFailed, fresh, 'idle'],
  ['it waits for every copy in sync', reopened, fresh, 'idle'],
  ['connects', after(reopened, announce('b', 5)), fresh, 'connect [5]'],
  ['mounts', healthy, session({ phase: 'running' }), 'mount'],
  ['and rests', healthy, session(), 'idle'],
  ['a dead session is stopped', healthy, session({ phase: 'dead' }), 'stop-session'],
  ['so is a replaced one', promoted, session(), 'stop-session'],
  ['closing needs a flush', closing, session({ phase: 'running' }), 'unmount'],
  ['then it is recorded', closing, session({ phase: 'flushed' }), 'write close'],
  ['without its session it is not clean', closing, fresh, 'write abandon'],
  ['a missing file does not keep it open', closing, noDisk, 'write abandon'],
  [
    'a session that touched nothing closes at once',
    closing,
    session({ phase: 'new' }),
    'write close',
  ],
  ['a mount is recorded', { ...healthy, primary: { node: 'a', key } }, session(), 'write mounted'],
]);

table('a primary drops copies and catches them up', 'a', [
  ['a restarted receiver may have lost writes', restarted, session(), 'write drop'],
  ['a copy with a problem is dropped', after(healthy, broken('b')), session(), 'write drop'],
  ['a dropped link leaves the graph', dropped, session(), 'connect []'],
  ['a copy is marked before it changes', after(dropped, announce('b', 4)), alone, 'write progress'],
  ['it joins the graph', catchingUp, alone, 'connect [3]'],
  ['unless it is unreachable', catchingUp, { ...alone, unreachable: [3] }, 'idle'],
  ['once in the graph it stays', catchingUp, { ...session(), unreachable: [3] }, 'catch-up'],
  ['the end is recorded', catchingUp, session({ caughtUp: [3] }), 'write caught-up'],
]);

table('files grow first, then the device, then the file system', 'a', [
  ['the file', healthy, { ...session(), wantedBytes: 2 * SIZE }, 'extend'],
  [
    'a full disk stops nothing else',
    healthy,
    { wantedBytes: 2 * SIZE, postponed: ['extend'] },
    'new-session',
  ],
  ['the other file', healthy, { ...session(), ...larger }, 'idle'],
  ['the device', peerGrown, { ...session(), ...larger }, 'write grow-device'],
  [
    'also from a file that is too large',
    peerGrown,
    { ...session(), ...larger, file: { sizeBytes: 3 * SIZE } },
    'write grow-device',
  ],
  ['the graph', deviceGrown, { ...session(), ...larger }, 'connect [3]'],
  ['the file system', deviceGrown, { ...session(wide), ...larger }, 'grow-file-system'],
  [
    'the record',
    deviceGrown,
    { ...session({ ...wide, grownBytes: 2 * SIZE }), ...larger },
    'write grown',
  ],
]);

table('a secondary runs a receiver for the current session and link only', 'b', [
  ['a new copy gets a file', added, noDisk, 'allocate'],
  ['and the epoch', added, { file: { epoch: 0 } }, 'stamp'],
  ['out of date', added, {}, 'start-receiver with digests'],
  ['in sync', healthy, {}, 'start-receiver'],
  ['it is announced', added, receiver(), 'write announce'],
  ['once', healthy, receiver(), 'idle'],
  ['it grows with its file', healthy, { ...receiver(), ...larger }, 'grow-receiver'],
  ['it ends with its link', dropped, receiver(), 'stop-receiver'],
  ['and before its node opens', promoted, { ...receiver(), ...fresh }, 'stop-receiver'],
  ['a dead one is removed', healthy, receiver({ isRunning: false }), 'stop-receiver'],
  ['none runs without a session', closed, {}, 'idle'],
  ['or on a failed disk', after(healthy, { kind: 'fail', key, link: 3 }), {}, 'idle'],
  ['another file is not in sync', healthy, { file: { id: 'other' } }, 'write report'],
  ['zeros do not replace a copy in sync', after(promoted, broken('b', MISSING)), noDisk, 'idle'],
  ['a file that is back is reported', after(healthy, broken('b', MISSING)), {}, 'write report'],
  ['a short file is not used', dropped, { file: { sizeBytes: SIZE / 2 } }, 'allocate'],
  [
    'a dropped file no longer says that it is in sync',
    dropped,
    { file: { wasInSync: true } },
    'stamp',
  ],
  ['a file names the cluster that uses it', healthy, { file: { cluster: 'former' } }, 'stamp'],
  [
    'a stamp that fails stops nothing',
    healthy,
    { file: { epoch: 0 }, postponed: ['stamp'] },
    'start-receiver',
  ],
  [
    'a failed copy that is in sync still gets writes',
    { ...primaryFailed, primary: { node: 'b', key } },
    { node: 'a', file: { id: 'disk-a' } },
    'start-receiver',
  ],
  [
    'a new size is announced',
    healthy,
    { ...receiver({ receiver: receiverOn('b', 2 * SIZE) }), ...larger },
    'write announce',
  ],
]);

table('a file is deleted only when it cannot be needed', 'c', [
  ['the volume was deleted', undefined, { absence: 'deleted' }, 'delete'],
  ['its daemon ends first', undefined, receiver(), 'stop-receiver'],
  ['two others are in sync', healthy, {}, 'delete'],
  ['only one is', dropped, {}, 'idle'],
  ['one of the two is broken', after(healthy, broken('b')), {}, 'idle'],
  ['a restored cluster does not know it', undefined, { file: { cluster: 'former' } }, 'idle'],
  [
    'it is of an earlier volume',
    three,
    { file: { volumeUid: 'old' }, absence: 'deleted' },
    'delete',
  ],
  ['of another cluster', three, { file: { volumeUid: 'old', cluster: 'former' } }, 'write report'],
  ['its session ends before it', undefined, session(), 'stop-session'],
  [
    'a foreign file stays once it is reported',
    after(
      three,
      broken('c', 'a volume of this name from another cluster or history is in the way'),
    ),
    { file: { volumeUid: 'old', cluster: 'former' } },
    'idle',
  ],
]);

const current = advanced(branched);
const drop = { kind: 'drop', key, link: 3, reason: 'it is slow' } as const;
const foreign: Given = { file: { generation: { ...generation, session: 'lost' } } };
const wrote = (more: object = {}): Given => ({
  ...session({ advanced: { generation, isLast: false, isOutdated: false, ...more } }),
  file: { generation },
});

table('a generation is written between two records', 'a', [
  ['its branch', tracked, session(), 'write branch'],
  ['the block', branched, session(), 'advance'],
  ['the generation', branched, wrote(), 'write advanced'],
  ['none follows without writes', current, wrote(), 'idle'],
  ['one does with them', current, wrote({ isOutdated: true }), 'advance'],
  ['and before a close', after(current, { kind: 'release' }), wrote(), 'advance'],
  ['once', after(current, { kind: 'release' }), wrote({ isLast: true }), 'unmount'],
  ['a failure stops nothing', branched, { ...session(), postponed: ['advance'] }, 'idle'],
]);

table('a copy is checked before it is used, overwritten or deleted', 'b', [
  ['a current one is used', current, { file: { generation } }, 'start-receiver'],
  ['an older one is not', advanced(current), { file: { generation } }, 'write report'],
  ['an unrecorded one is not overwritten', after(current, drop), foreign, 'write doubt'],
  ['nor deleted', current, { ...foreign, node: 'c' }, 'write doubt'],
  ['nor one that the cluster never knew', undefined, { absence: 'unknown' }, 'idle'],
  [
    'even if its name was used again',
    current,
    { file: { volumeUid: 'lost' }, absence: 'unknown' },
    'write report',
  ],
  ['no new file replaces a disputed one', after(digested, scrubbed, drop), noDisk, 'write report'],
  [
    'a disputed one outlasts the removal of its node',
    { ...after(three, { kind: 'remove', node: 'b' }), scrub: after(digested, scrubbed).scrub },
    {},
    'idle',
  ],
  ['a disputed one is kept', after(digested, scrubbed, drop), {}, 'write report'],
  [
    'a damaged one until another is mounted',
    after(dropped, { kind: 'abandon', node: 'a' }),
    noDisk,
    'idle',
  ],
  [
    'a file that was replaced gets no writes',
    healthy,
    { ...receiver({ inode: '1' }), file: { inode: '2' } },
    'stop-receiver',
  ],
  [
    'a failed file system overwrites nothing',
    after(tracked, drop, announce('b', 4), { kind: 'fail-file-system', key }),
    { ...alone, node: 'a', file: { id: 'disk-a', wasInSync: true }, postponed: ['advance'] },
    'idle',
  ],
]);

table('in doubt a node only reports', 'a', [
  ['its file', restored, session(), 'write report'],
  ['once', after(restored, found('a', { modifiedAt: 'earlier' })), session(), 'idle'],
  ['again if the report is outdated', after(restored, found('a')), larger, 'write report'],
  ['a missing file', restored, noDisk, 'write report'],
  ['a file that the backup does not list', restored, { node: 'c' }, 'write report'],
  ['nothing if it never had one', restored, { node: 'c', ...noDisk }, 'idle'],
  ['no file of another volume', restored, { node: 'c', file: { volumeUid: 'old' } }, 'idle'],
]);

t.test('mayRelease: only a link that ended within the session is released', async (t) => {
  t.ok(mayRelease(dropped, key, 3));
  t.ok(mayRelease(after(three, { kind: 'remove', node: 'b' }), key, 3));
  t.notOk(mayRelease(catchingUp, key, 3), 'out of date, but linked');
  t.notOk(mayRelease(healthy, key, 4), 'a view from before the link');
  t.notOk(mayRelease(reopened, key, 3), 'a later session');
  t.notOk(mayRelease(undefined, key, 3), 'no status');
});
