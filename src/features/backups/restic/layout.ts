/**
 * How runs are stored in a repository: one snapshot for each part (the state, a volume or an
 * image), and one for the index that lists the parts. The index is written last and removed first,
 * so a run exists exactly as long as its index does.
 */

import * as v from 'valibot';
import { SkeinError } from '../../../lib/errors.ts';
import type { Infer } from '../../../lib/schema.ts';
import type { Restic, Snapshot } from './restic.ts';
import { type Part, RUN_NAME, RUN_PARTS, type RunName } from './schemas.ts';

export type RunIndex = Infer<typeof INDEX>;

/** What the tags of an index say. */
export type ListedRun = RunName & {
  /** The id of the snapshot that holds the run's index. */
  readonly index: string;
  readonly timeMs: number;
  /** No part has failed, and none of those that the run has written is missing. */
  readonly isComplete: boolean;
  /** Set for a damaged snapshot, which may be the index of a run. Only `index` is then known. */
  readonly isUnreadable?: true;
};

/** The one file in the snapshot of a part that was saved as a stream. */
export const PART_FILES = {
  state: 'state.backup',
  volume: 'volume.tar',
  image: 'image.tar',
  index: 'index.json',
} as const;

/** Increase this only if a release that knows only the previous layout would restore wrongly. */
const LAYOUT_VERSION = 1;

const INDEX = v.object({
  ...RUN_NAME.entries,
  ...RUN_PARTS.entries,
  /**
   * A second passphrase for `state`, derived from the repository's password. It still opens the
   * state after that password has been changed. Release 0.4.0 did not write it.
   */
  stateKey: v.optional(v.string()),
});

/**
 * The tags of a part's snapshot. `name` is `<namespace>/<claim>` for a volume, or an image's id.
 */
export function tagsOf(
  { site, schedule, run }: RunName,
  part: keyof typeof PART_FILES,
  name?: string,
): string[] {
  const tags = ['skein', `site=${site}`, `schedule=${schedule}`, `run=${run}`, `part=${part}`];
  return name === undefined ? tags : [...tags, `name=${name}`];
}

/** The value of a snapshot's tag `<key>=<value>`; empty without one. */
export function tagValue(
  { tags = [] }: Snapshot,
  key: keyof RunName | 'part' | 'name' | 'sequence' | 'parts',
): string {
  return tags.find((tag) => tag.startsWith(`${key}=`))?.slice(key.length + 1) ?? '';
}

/**
 * The number by which indexes are ordered. Timestamps are not enough: an index written by a clock
 * that was ahead could stay the newest for years.
 */
const sequenceOf = (index: Snapshot): number => Number(tagValue(index, 'sequence')) || 0;

/** The parts that a run names, some of which an earlier run may have written. */
export const partsIn = ({ state, volumes, images }: RunIndex): Part[] => [
  state,
  ...volumes,
  ...images,
];

const runOf = (snapshot: Snapshot): string =>
  `${tagValue(snapshot, 'site')}/${tagValue(snapshot, 'run')}`;

/**
 * True for the snapshot of a part, unless it was rewritten. `restic repair` replaces a damaged
 * snapshot with a new one that holds what is left, and no index lists the new id.
 */
const isIntactPart = (snapshot: Snapshot): boolean =>
  tagValue(snapshot, 'part') !== 'index' && snapshot.original === undefined;

/**
 * Writes a run's index, and resolves with the id of its snapshot. `known` saves a listing if the
 * caller has just read `Restic.inventory`.
 */
export async function writeIndex(
  restic: Restic,
  index: RunIndex,
  known?: readonly Snapshot[],
): Promise<string> {
  const text = `${JSON.stringify({ version: LAYOUT_VERSION, ...index }, null, 2)}\n`;
  const earlier = known ?? (await restic.inventory()).snapshots;
  const sequence = 1 + earlier.reduce((highest, one) => Math.max(highest, sequenceOf(one)), 0);
  const own = earlier.filter((one) => runOf(one) === `${index.site}/${index.run}`);
  const written = partsIn(index).filter(({ snapshot }) =>
    own.some(({ id }) => id.startsWith(snapshot)),
  );
  const tags = [
    ...tagsOf(index, 'index'),
    `sequence=${sequence}`,
    `parts=${written.length}`,
    index.failed.length === 0 ? 'complete' : 'partial',
  ];
  const saved = await restic.backupStream([Buffer.from(text)], { tags, file: PART_FILES.index });
  return saved.snapshot;
}

/** The runs among `snapshots`, newest first. If a run has several indexes, the latest counts. */
export function runsIn(snapshots: readonly Snapshot[]): ListedRun[] {
  const parts = Map.groupBy(snapshots.filter(isIntactPart), runOf);
  const hasParts = (index: Snapshot): boolean =>
    (parts.get(runOf(index))?.length ?? 0) >= Number(tagValue(index, 'parts'));
  const runs = snapshots
    .filter((snapshot) => tagValue(snapshot, 'part') === 'index')
    .sort((a, b) => sequenceOf(b) - sequenceOf(a) || Date.parse(b.time) - Date.parse(a.time))
    .map((snapshot) => ({
      site: tagValue(snapshot, 'site'),
      schedule: tagValue(snapshot, 'schedule'),
      run: tagValue(snapshot, 'run'),
      index: snapshot.id,
      timeMs: Date.parse(snapshot.time),
      isComplete: (snapshot.tags?.includes('complete') ?? false) && hasParts(snapshot),
    }));
  const byName = Map.groupBy(runs, ({ site, run }) => `${site}/${run}`);
  return [...byName.values()].flatMap((same) => same.slice(0, 1));
}

/** The runs of all sites in the repository, newest first, followed by the unreadable snapshots. */
export async function listRuns(restic: Restic): Promise<ListedRun[]> {
  const { snapshots, unreadable } = await restic.inventory();
  const unknown = { site: '', schedule: '', run: '', timeMs: 0, isComplete: false };
  return [
    ...runsIn(snapshots.filter(({ tags }) => tags?.includes('skein'))),
    ...unreadable.map((index): ListedRun => ({ ...unknown, index, isUnreadable: true })),
  ];
}

/**
 * Reads a run's index. Rejects with version-unsupported if its layout is newer than this release
 * knows, and with data-damaged if it does not match the schema.
 */
export async function readIndex(restic: Restic, snapshot: string): Promise<RunIndex> {
  const text = await restic.read(snapshot, PART_FILES.index);
  const { version, ...index } = JSON.parse(text) as RunIndex & { readonly version: number };
  if (version > LAYOUT_VERSION) {
    throw new SkeinError(
      'version-unsupported',
      `run ${index.run} has layout ${version}, and this Skein reads up to ${LAYOUT_VERSION}: install a newer one`,
    );
  }
  if (v.is(INDEX, index)) return index;
  throw new SkeinError('data-damaged', `snapshot ${snapshot} is no run's index; take another run`);
}
