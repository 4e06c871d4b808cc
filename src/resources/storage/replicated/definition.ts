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
    'The size of each copy, in whole MiB. It only grows.',
    v.pipe(integer(SIZE_UNIT_BYTES, SIZE_BYTES_MAX), v.multipleOf(SIZE_UNIT_BYTES)),
  ),
  'fsType!': about('The file system. Immutable.', choice(...FILE_SYSTEMS)),
  mountOptions: about('The options for the next mount.', list(text())),
  'rebuildBytesPerSecond!': about(
    'The limit on the data that a copy gets while it catches up.',
    integer(1, SIZE_BYTES_MAX),
  ),
  'replaceAfterSeconds!': about(
    'A copy that is out of use for this long is rebuilt on another node.',
    int32(1),
  ),
  scrubIntervalSeconds: about(
    'The time between two scrubs; 0 for none. Default: a week.',
    int32(0),
  ),
  source: about('The ReplicatedVolume whose contents this one starts with. Immutable.', name),
  'owner!': about(
    'What the volume was made for.',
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
    'A copy that is InSync has every acknowledged write.',
    choice('InSync', 'OutOfDate'),
  ),
  'since!': about('When it got this state.', time),
  // This epoch is unique to the link: no other link ever gets it.
  'link!': about('The epoch that names the connections from the primary.', count),
  // A node whose disk was replaced has a different `diskId`.
  diskId: about('Names the file that the state is about.', id),
  receiver: about(
    'Where the primary sends the writes for this copy.',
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
    'How far it has caught up, in percent.',
    v.pipe(v.number(), v.minValue(0), v.maxValue(100)),
  ),
  reason: about('Why it is out of date.', message),
  // The node clears this field by itself when the problem is gone.
  problem: about('Why its node cannot use it.', message),
  warning: about('What its node fails to do and keeps trying.', message),
  // A failed copy does not catch up until the controller allows a retry.
  failedAt: about('When it failed.', time),
  failure: about('How it failed, unless its disk returned an error.', message),
  retries: about('How often it has been tried again after a failure.', count),
  found: about(
    'What its node has on its disk, while the volume is in doubt.',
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
  'fromEpoch!': about('Every branch from this epoch on is listed.', count),
  // A branch is recorded here before any copy gets a generation of that branch.
  'branches!': about(
    'The sessions and epochs in which it was written.',
    list(object(BRANCH), BRANCHES_MAX),
  ),
  // A generation is recorded here only after every copy in sync has received it.
  current: about(
    'Every copy in sync has this generation or a later one, at this offset of its image.',
    object({
      ...BRANCH,
      'count!': count,
      'offset!': v.pipe(bytes, v.multipleOf(GENERATION_BYTES)),
    }),
  ),
});

const SCRUB = object({
  requestedAt: about('Present while a scrub waits or runs.', time),
  // The primary starts tracking all writes before it records `run`.
  run: about('Names the current attempt.', id),
  digested: about('The nodes that have read their copies for it.', list(name, COPIES_IN_DOUBT_MAX)),
  last: about(
    'The last scrub that compared the copies.',
    object({ 'at!': time, 'nodes!': list(name, COPIES_IN_DOUBT_MAX), 'differingBytes!': count }),
  ),
  failure: about('A later one that could not.', object({ 'at!': time, 'error!': message })),
});

const STATUS = object({
  'cluster!': about(
    'The id of the cluster that wrote this. With another, the volume is in doubt.',
    text(),
  ),
  'epoch!': about('Rises with each new session and link.', count),
  'copies!': about('At most one on each node.', list(COPY, COPIES_IN_DOUBT_MAX)),
  primary: about(
    'The node that may mount the volume. A volume that nothing needs has none.',
    object({
      'node!': name,
      key: about('The public key of its session, once it has opened the volume.', id),
      isMounted: flag,
      isClosing: about('It is to unmount the volume.', flag),
    }),
  ),
  // If this is set, copies in sync may differ in writes that were not acknowledged.
  isDirty: about('The volume was opened, and has not been closed in order.', flag),
  // The time of mkfs, or the time at which the source volume was copied.
  seededAt: about('The time of its first contents.', time),
  // The volume is handed to its owner only once this is set.
  isProvisioned: about('It has had two copies in sync.', flag),
  'deviceBytes!': about('Every copy in sync has at least this size.', bytes),
  'fileSystemBytes!': about('The size to which the file system has grown.', bytes),
  // Present from feature level 5 on. While this field is absent, nodes make only the status
  // transitions that release 0.4 knows.
  generations: about('The history against which each copy is checked.', GENERATIONS),
  scrub: about('The comparison of the copies.', SCRUB),
});

const ROOT = rootSchema(
  'Which copies of a volume are in sync, and which node may write. Skein creates it for a claim or a snapshot.',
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
