/** The steps by which a snapshot, its content and its data are deleted. */

import t from 'tap';
import { decideContent } from '../../../../../src/features/volumes/cluster/snapshots/decide-content.ts';
import { decideSnapshot } from '../../../../../src/features/volumes/cluster/snapshots/decide-snapshot.ts';
import type { Step, World } from '../../../../../src/features/volumes/cluster/snapshots/step.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';

type Changes = { readonly metadata?: object; readonly spec?: object; readonly status?: object };
/** Differences from a ready snapshot with the policy Delete. False stands for an object that is gone. */
type Case = {
  readonly snapshot?: Changes | false;
  readonly content?: Changes;
  readonly volume?: Changes | false;
  readonly isRestored?: boolean;
};

const REFERENCE = { namespace: 'default', name: 'nightly', uid: 'u' };
const SNAPSHOT = {
  metadata: { ...REFERENCE, finalizers: ['skein.io/volume-snapshot'] },
  spec: { source: {} },
  status: { readyToUse: true },
};
const CONTENT = {
  metadata: {
    name: 'content',
    finalizers: ['snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection'],
  },
  spec: {
    driver: REPLICATED_DRIVER,
    deletionPolicy: 'Delete',
    source: { volumeHandle: 'source' },
    volumeSnapshotRef: REFERENCE,
  },
  status: { readyToUse: true },
};
const VOLUME = {
  metadata: { name: 'data' },
  spec: { owner: { kind: 'VolumeSnapshot' } },
  status: { isProvisioned: true },
};

const DELETED = { metadata: { deletionTimestamp: 'now' } };
const UNREADY = { status: { readyToUse: false } };
const RETAINED = { spec: { deletionPolicy: 'Retain' } };
const UNBOUND = { spec: { volumeSnapshotRef: { ...REFERENCE, uid: undefined } } };
const IMPORTED = { spec: { source: { snapshotHandle: 'data', volumeHandle: 'source' } } };
const GOING = { snapshot: false, content: DELETED } as const;

const changed = (base: Changes, changes: Changes | false = {}) =>
  changes
    ? {
        metadata: { ...base.metadata, ...changes.metadata },
        spec: { ...base.spec, ...changes.spec },
        status: { ...base.status, ...changes.status },
      }
    : undefined;

function worldOf({ snapshot, content, volume, isRestored }: Case): World {
  return {
    now: () => 'now',
    classes: () => [],
    snapshot: () => changed(SNAPSHOT, snapshot),
    content: () => changed(CONTENT, content),
    volume: (name: string) => changed(VOLUME, name === 'source' ? {} : volume),
    restoringClaim: () => (isRestored ? { metadata: { name: 'copy' } } : undefined),
  } as unknown as World;
}

function outcomeOf({ write }: Step): string {
  if (write === undefined) return 'nothing';
  const [verb, { metadata }] = write;
  if (verb === 'update') return metadata.finalizers?.length ? 'protect' : 'let go';
  return verb === 'delete' ? `delete ${metadata.name}` : verb;
}

const OF_CONTENT: Record<string, readonly [Case, string]> = {
  'its snapshot is gone': [{ snapshot: false }, 'delete content'],
  'another has its name': [{ snapshot: { metadata: { uid: 'new' } } }, 'delete content'],
  'it is of another driver': [
    { snapshot: false, content: { spec: { driver: 'other' } } },
    'nothing',
  ],
  'it is retained': [{ snapshot: false, content: RETAINED }, 'updateStatus'],
  'it is imported': [{ snapshot: false, content: IMPORTED }, 'updateStatus'],
  'it was never bound': [{ snapshot: false, content: UNBOUND }, 'updateStatus'],
  deleted: [GOING, 'delete data'],
  'deleted, but its snapshot lives': [{ content: DELETED }, 'updateStatus'],
  'deleted and retained': [{ ...GOING, content: { ...DELETED, ...RETAINED } }, 'let go'],
  'deleted and never bound': [{ ...GOING, content: { ...DELETED, ...UNBOUND } }, 'let go'],
  'deleted, and naming the volume of a claim': [
    { ...GOING, volume: { spec: { owner: { kind: 'PersistentVolumeClaim' } } } },
    'let go',
  ],
  'deleted with its data': [{ ...GOING, volume: DELETED }, 'let go'],
  'deleted and let go': [
    { content: { metadata: { ...DELETED.metadata, finalizers: [] } } },
    'nothing',
  ],
  'it has no data yet': [{ volume: false }, 'create'],
  'imported data is not made anew': [{ volume: false, content: IMPORTED }, 'updateStatus'],
  'nor is deleted data': [{ volume: DELETED }, 'updateStatus'],
};

t.test('snapshots: a content deletes only data that it was bound to, by its policy', async (t) => {
  for (const [name, [given, expected]] of Object.entries(OF_CONTENT)) {
    const content = changed(CONTENT, given.content) as never;
    t.equal(outcomeOf(decideContent(content, worldOf(given))), expected, name);
  }
});

const OF_DELETED_SNAPSHOT: Record<string, readonly [Case, string]> = {
  'it is unused': [{}, 'delete content'],
  'its content is going': [{ content: DELETED }, 'nothing'],
  'a claim is restored from it': [{ isRestored: true }, 'nothing'],
  'which cannot end, by its status': [{ isRestored: true, snapshot: UNREADY }, 'delete content'],
  'or by that of its content': [{ isRestored: true, content: UNREADY }, 'delete content'],
};

t.test('snapshots: a deleted one waits only for a restore that can end', async (t) => {
  for (const [name, [given, expected]] of Object.entries(OF_DELETED_SNAPSHOT)) {
    const snapshot = changed(SNAPSHOT, { ...given.snapshot, ...DELETED }) as never;
    t.equal(outcomeOf(decideSnapshot(snapshot, worldOf(given))), expected, name);
  }
});
