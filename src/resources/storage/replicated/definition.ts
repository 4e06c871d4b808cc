/**
 * The declaration of ReplicatedVolume. The `volumes` feature checks further rules in admission.
 * src/features/volumes/kinds/README.md explains the terms (copy, primary, session, link,
 * generation).
 */

import * as v from 'valibot';
import { AGE_COLUMN, declareCustomKind, rootSchema } from '../../declared/kind.ts';
import {
  about,
  choice,
  dateTime,
  flag,
  int32,
  integer,
  list,
  object,
  text,
} from '../../declared/schema.ts';
import {
  BRANCHES_MAX,
  COPIES_IN_DOUBT_MAX,
  FILE_SYSTEMS,
  GENERATION_BYTES,
  RECEIVER_PORTS,
  SIZE_BYTES_MAX,
  SIZE_UNIT_BYTES,
} from './limits.ts';

const time = dateTime(40);
const count = integer(0, Number.MAX_SAFE_INTEGER);
const bytes = integer(0, SIZE_BYTES_MAX);
const name = text(1, 253);
const id = text(1, 128);
/**
 * Messages have a length limit, so that one node cannot make the object so large that the writes of
 * other nodes fail.
 */
const message = text(0, 8192);

const SPEC = object({
  'sizeBytes!': about(
    'The size of the volume, and so of each of its copies, in bytes. It must be a multiple of 1 MiB, and can only grow.',
    v.pipe(integer(SIZE_UNIT_BYTES, SIZE_BYTES_MAX), v.multipleOf(SIZE_UNIT_BYTES)),
  ),
  'fsType!': about("The type of the volume's file system. Immutable.", choice(...FILE_SYSTEMS)),
  mountOptions: about(
    "The mount options of the volume's file system. A change applies the next time that the volume is mounted.",
    list(text()),
  ),
  'rebuildBytesPerSecond!': about(
    'The limit, in bytes per second, on the data that is sent to an out-of-date copy to bring it in sync. It also limits the reads for a scrub (a comparison of the copies) and for a snapshot or clone.',
    integer(1, SIZE_BYTES_MAX),
  ),
  'replaceAfterSeconds!': about(
    "How many seconds a copy's node may be not ready, or a copy may make no progress in catching up, before the copy is rebuilt on another node.",
    int32(1),
  ),
  scrubIntervalSeconds: about(
    "The seconds between two scrubs. A scrub reads the volume's copies and compares them. 0 turns periodic scrubs off. Default: one week.",
    int32(0),
  ),
  source: about(
    "For a snapshot or clone: the name of the ReplicatedVolume from which this volume's initial contents are copied. Immutable.",
    name,
  ),
  'owner!': about(
    'The PersistentVolumeClaim or VolumeSnapshot for which this volume was created.',
    object({
      'kind!': choice('PersistentVolumeClaim', 'VolumeSnapshot'),
      'namespace!': name,
      'name!': name,
      'uid!': id,
    }),
  ),
});

const COPY = object({
  'node!': name,
  'state!': about(
    'InSync if this copy has every write that was acknowledged to the application. OutOfDate if it may lack some, and must catch up.',
    choice('InSync', 'OutOfDate'),
  ),
  'since!': about('When this copy entered its current state, InSync or OutOfDate.', time),
  // This epoch is unique to the link: no other link ever gets it.
  'link!': about(
    'Identifies the current replication connection to this copy from the node that mounts the volume. Each new connection gets a new number from status.epoch.',
    count,
  ),
  // A node whose disk was replaced has a different `diskId`.
  diskId: about(
    'The id of the file that holds this copy on its node. The id changes if the file is created anew, as after a disk was replaced.',
    id,
  ),
  receiver: about(
    'The address, port and public key of the process that receives writes for this copy from the node that mounts the volume.',
    object({
      // An X25519 public key, new with each start of the receiver.
      'key!': id,
      'address!': text(),
      'port!': int32(RECEIVER_PORTS.first, RECEIVER_PORTS.last),
      'sizeBytes!': bytes,
    }),
  ),
  // From the start of a catch-up until a catch-up succeeds, the copy is not a valid file system.
  progress: about(
    "How far this out-of-date copy has caught up with the volume's current data, in percent.",
    v.pipe(v.number(), v.minValue(0), v.maxValue(100)),
  ),
  reason: about('Why this copy is out of date.', message),
  // The node clears this field by itself when the problem is gone.
  problem: about(
    "Why this copy's node cannot use the copy. The node clears this field when the problem is gone.",
    message,
  ),
  warning: about(
    "An operation on this copy that keeps failing, and that the copy's node is retrying.",
    message,
  ),
  // A failed copy does not catch up until the controller allows a retry.
  failedAt: about(
    'When this copy failed, for example with a disk error. Cleared when Skein tries the copy again.',
    time,
  ),
  failure: about('Why this copy failed. Absent if the cause was an error from its disk.', message),
  retries: about('How many times Skein has tried to use this copy again after a failure.', count),
  found: about(
    "What this copy's node has found on its disk. Reported while Skein does not know which copy is the newest, as after a restore of the cluster, to help you choose the copy to keep.",
    object({
      'diskId!': id,
      // The last epoch that the node saw, and whether its copy was in sync then.
      'epoch!': int32(0),
      'wasInSync!': flag,
      'sizeBytes!': bytes,
      'modifiedAt!': time,
    }),
  ),
});

/** Identifies a branch. `session` is a prefix of the session's public key. */
const BRANCH = { 'epoch!': count, 'session!': id };

const GENERATIONS = object({
  'fromEpoch!': about(
    'The value of status.epoch from which the list status.generations.branches is complete.',
    count,
  ),
  // A branch is recorded here before any copy gets a generation of that branch.
  'branches!': about(
    'The periods in which the volume was written. A new period begins when a node opens the volume, or when a replication connection changes. A copy with data from an unlisted period shows that this status is outdated.',
    list(object(BRANCH), BRANCHES_MAX),
  ),
  // A generation is recorded here only after every copy in sync has received it.
  current: about(
    'The latest generation (a marker that Skein writes into the volume) that has reached every in-sync copy, and its byte offset in the volume. An in-sync copy with an older marker was reverted or damaged.',
    object({
      ...BRANCH,
      'count!': count,
      'offset!': v.pipe(bytes, v.multipleOf(GENERATION_BYTES)),
    }),
  ),
});

const SCRUB = object({
  requestedAt: about(
    'When the current scrub (a comparison of the copies) was requested. Present only while that scrub waits or runs.',
    time,
  ),
  // The primary starts tracking all writes before it records `run`.
  run: about('The id of the current attempt to compare the copies.', id),
  digested: about(
    'The nodes, other than the node that mounts the volume, that have finished computing the checksums of their copies for the current scrub.',
    list(name, COPIES_IN_DOUBT_MAX),
  ),
  last: about(
    'The result of the latest finished scrub: its time, the nodes whose copies it compared, and how many bytes differed.',
    object({ 'at!': time, 'nodes!': list(name, COPIES_IN_DOUBT_MAX), 'differingBytes!': count }),
  ),
  failure: about(
    'The time and error of the latest scrub, if that scrub could not compare the copies.',
    object({ 'at!': time, 'error!': message }),
  ),
});

const STATUS = object({
  'cluster!': about(
    'The id of the cluster that wrote this status. A restore or recovery gives the cluster a new id. The value is "diverged" if a copy has writes of which this status has no record. With any value other than the current id, Skein does not know which copy is the newest, and waits for you to choose a copy.',
    text(),
  ),
  'epoch!': about(
    'A counter that increases whenever a node opens the volume, and with each new replication connection to a copy.',
    count,
  ),
  'copies!': about(
    "The copies of the volume's data, and the state of each. A node holds at most one copy.",
    list(COPY, COPIES_IN_DOUBT_MAX),
  ),
  primary: about(
    'The node that may mount the volume, and that sends its writes to the other copies. Absent while nothing needs the volume.',
    object({
      'node!': name,
      key: about(
        'The public key of the process that serves the volume on the primary node (the node that may mount it). Set once that node has opened the volume.',
        id,
      ),
      isMounted: flag,
      isClosing: about(
        'True if the primary node (the node that may mount the volume) has been told to unmount and close the volume.',
        flag,
      ),
    }),
  ),
  // If this is set, copies in sync may differ in writes that were not acknowledged.
  isDirty: about(
    'True from when a node opens the volume until the volume is closed cleanly. After a crash, it tells Skein that the copies may differ in writes that were never acknowledged.',
    flag,
  ),
  // The time of mkfs, or the time at which the source volume was copied.
  seededAt: about(
    'When the volume got its initial contents: the time at which its file system was created, or at which spec.source was copied.',
    time,
  ),
  // The volume is handed to its owner only once this is set.
  isProvisioned: about(
    'True once the volume has had two in-sync copies. Only then is it handed to its PersistentVolumeClaim or VolumeSnapshot.',
    flag,
  ),
  'deviceBytes!': about(
    "The size of the volume's block device in bytes. Every in-sync copy has at least this size.",
    bytes,
  ),
  'fileSystemBytes!': about(
    "The size, in bytes, to which the volume's file system has been expanded so far.",
    bytes,
  ),
  // Present from feature level 5 on. While this field is absent, nodes make only the status
  // transitions that release 0.4 knows.
  generations: about(
    "A record of the markers (generations) that Skein writes into the volume. Skein compares each copy's marker with this record, to detect a copy or a status that was reverted to an older state.",
    GENERATIONS,
  ),
  scrub: about(
    "The progress and results of scrubs. A scrub reads the volume's in-sync copies and compares them.",
    SCRUB,
  ),
});

const ROOT = rootSchema(
  'A volume with synchronous copies on two nodes. This object records which copies are in sync and which node may write. Skein creates it for a PersistentVolumeClaim or a VolumeSnapshot.',
  { 'spec!': SPEC, status: STATUS },
);

/**
 * A printer column can show only one value, so each copy gets its own columns. A volume has a third
 * copy only while a copy is being moved.
 */
const copyColumns = (index: number, priority: number) => [
  { name: `Node${index + 1}`, type: 'string', jsonPath: `.status.copies[${index}].node`, priority },
  {
    name: `State${index + 1}`,
    type: 'string',
    jsonPath: `.status.copies[${index}].state`,
    priority,
  },
];

const COLUMNS = [
  { name: 'Namespace', type: 'string', jsonPath: '.spec.owner.namespace' },
  { name: 'Owner', type: 'string', jsonPath: '.spec.owner.name' },
  { name: 'Primary', type: 'string', jsonPath: '.status.primary.node' },
  ...copyColumns(0, 0),
  ...copyColumns(1, 0),
  ...copyColumns(2, 1),
  { name: 'Bytes', type: 'integer', jsonPath: '.spec.sizeBytes', priority: 1 },
  { name: 'FSType', type: 'string', jsonPath: '.spec.fsType', priority: 1 },
  AGE_COLUMN,
];

export const REPLICATED_VOLUME_KIND = declareCustomKind({
  name: 'replicatedvolumes.skein.io',
  kind: 'ReplicatedVolume',
  schema: ROOT,
  columns: COLUMNS,
});
