/** Compares two states of the store: as watch events, by digest, or by checksum. */

import { crc32c } from '../lib/crc32c.ts';
import type { Steps } from '../lib/event-loop/time-budget.ts';
import { invariant } from '../lib/invariant.ts';
import type { StateImage } from './snapshot.ts';
import type { SortedReader } from './sorted-map.ts';
import { deletedVersion } from './stored-version.ts';
import type { Key, Revision, StoredObject, StoreEvent } from './types.ts';

/**
 * Returns events that lead from `before` to `after`, in revision order, all after `span.from`.
 * Intermediate versions are skipped. The true revision of a deletion is not known, so deletions
 * come first, as early as possible: a watch that breaks off in between and resumes elsewhere gets a
 * deletion twice rather than never.
 */
export function stateDifference(
  before: SortedReader<StoredObject>,
  after: SortedReader<StoredObject>,
  span: { readonly from: Revision; readonly to: Revision },
): StoreEvent[] {
  const events: StoreEvent[] = [];
  for (const previous of before.values('')) {
    const same = after.get(previous.key)?.createRevision === previous.createRevision;
    if (!same) events.push(deletion(previous, (span.from + 1) as Revision));
  }
  for (const object of after.values('')) {
    const previous = before.get(object.key);
    if (previous?.revision === object.revision) continue;
    invariant((previous?.revision ?? 0) < object.revision, 'a later state has later versions', {
      key: object.key,
    });
    const same = previous?.createRevision === object.createRevision;
    events.push({ type: 'put', object, previous: same ? previous : undefined });
  }
  return events.sort((left, right) => left.object.revision - right.object.revision);
}

function deletion(previous: StoredObject, revision: Revision): StoreEvent {
  return { type: 'delete', object: deletedVersion(previous, revision), previous };
}

/**
 * A short text that is equal on two replicas exactly if their states are: objects, fences, sessions
 * and all. For tests and tools that compare replicas; a checksum per part shows where they differ.
 * `<revision>-<applied index>-<number of objects>-<objects>-<fences>-<changes>-<sessions>`, the
 * last four as checksums. Cheap to repeat: an object's checksum is computed once.
 */
export function digestOf(image: StateImage<SortedReader<StoredObject>>): string {
  const { revision, appliedIndex, objects, fences, changedAt, sessions, encryption } = image;
  const parts = [objectsChecksum(objects), sum([...fences].sort(byName))];
  parts.push(sum([...changedAt].sort(byName)), sum([sessions, encryption?.since ?? null]));
  const shown = parts.map((part) => part.toString(16).padStart(8, '0'));
  return [revision, appliedIndex, objects.size, ...shown].join('-');
}

/**
 * Returns `<revision>-<number of objects>-<checksum>` of `objects`. For a key in `former`, the
 * version given there counts instead (undefined: the object did not exist). The bytes are read
 * anew, so that corruption in memory is detected. Replicas of different releases compare this text,
 * so its format must never change.
 */
export function* checksumOf(
  revision: number,
  objects: Iterable<StoredObject>,
  former: ReadonlyMap<Key, StoredObject | undefined>,
): Steps<string> {
  let count = 0;
  let total = 0;
  const add = (object: StoredObject): void => {
    const name = Buffer.from(`${object.key} ${object.revision} ${object.createRevision}\n`);
    // A sum does not depend on the order.
    total = (total + crc32c(object.bytes, crc32c(name))) >>> 0;
    count++;
  };
  for (const object of objects) {
    if (!former.has(object.key)) add(object);
    yield;
  }
  for (const object of former.values()) {
    if (object !== undefined) add(object);
    yield;
  }
  return `${revision}-${count}-${total.toString(16)}`;
}

function objectsChecksum(objects: SortedReader<StoredObject>): number {
  let checksum = 0;
  for (const { key, revision, createRevision, revisionOffset, checksum: text } of objects.values(
    '',
  )) {
    const line = `${key} ${revision} ${createRevision} ${revisionOffset} ${text}\n`;
    checksum = crc32c(Buffer.from(line, 'utf8'), checksum);
  }
  return checksum;
}

function sum(value: unknown): number {
  return crc32c(Buffer.from(JSON.stringify(value), 'utf8'));
}

function byName(left: readonly [string, number], right: readonly [string, number]): number {
  return left[0] < right[0] ? -1 : 1;
}
