/**
 * Opens storage and builds the initial state of the core; restores the state machine on the way.
 */

import {
  asIndex,
  asTerm,
  type InitialState,
  type LogIndex,
  type NodeId,
  type SnapshotMeta,
} from '../../raft/types.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Storage, StoredState } from './storage.ts';
import type { SnapshotSource, StateMachine } from './types.ts';
import { FIRST_LEVELS, OUR_LEVELS } from './versions.ts';

/**
 * Index at which a group is bootstrapped: as if an earlier leader had committed the first
 * configuration.
 */
const FIRST_INDEX = asIndex(1);
const FIRST_TERM = asTerm(1);

/**
 * Opens `storage` and restores `machine`. A group is bootstrapped with a snapshot at index 1 that
 * holds its first configuration: a joining member receives it with the snapshot, and always knows
 * the voters of that time.
 */
export async function recoverState(
  storage: Storage,
  machine: StateMachine,
  options: {
    readonly self: NodeId;
    readonly bootstrap: boolean;
    /** The feature level of a new group. */
    readonly level: number;
  },
): Promise<InitialState> {
  let stored = await storage.open();
  const fresh = stored.hardState === undefined && stored.snapshot === undefined;
  if (fresh && options.bootstrap) {
    const { self, level } = options;
    stored = await bootstrapGroup(storage, machine.snapshot(level), firstSnapshot(self), level);
  }
  const reader = stored.snapshot === undefined ? undefined : await storage.readSnapshot();
  if (reader !== undefined) {
    try {
      await machine.restore(reader.chunks(), reader.meta.level);
    } finally {
      await reader.release();
    }
  }
  return {
    hardState: stored.hardState ?? { term: asTerm(0), vote: undefined, commit: asIndex(0) },
    snapshot: stored.snapshot ?? noSnapshot(),
    entries: stored.entries,
    ...(stored.retained === undefined ? {} : { retained: stored.retained }),
  };
}

/**
 * Bootstraps a group in open, empty storage: `source` is the state at `meta`, whose configuration
 * names the voters. The log begins after it. `level`: the feature level of its format; default:
 * this release's.
 */
export async function bootstrapGroup(
  storage: Storage,
  source: SnapshotSource,
  first: SnapshotMeta,
  level: number = OUR_LEVELS.max,
): Promise<StoredState> {
  const meta = atLevel(first, level);
  const writer = await storage.writeSnapshot(meta);
  for await (const chunk of source.chunks()) await writer.write(chunk);
  await writer.commit();
  source.release();
  const hardState = { term: meta.term, vote: undefined, commit: meta.index };
  await storage.append({ entries: [], hardState });
  return { hardState, snapshot: meta, entries: [] };
}

function firstSnapshot(self: NodeId): SnapshotMeta {
  const confState = {
    voters: [self],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  return { index: FIRST_INDEX, term: FIRST_TERM, confState };
}

/** Adds `level` to `meta`; omits level 1, as the first release had no levels. */
export function atLevel(meta: SnapshotMeta, level: number): SnapshotMeta {
  return level > FIRST_LEVELS.max ? { ...meta, level } : meta;
}

function noSnapshot(): SnapshotMeta {
  const confState = {
    voters: [],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
  return { index: asIndex(0), term: asTerm(0), confState };
}

/**
 * Detects a member that lost acknowledged entries: its data directory is an older copy of itself.
 * The leader's heartbeats reveal it: their commit index never exceeds what the member has
 * acknowledged to that leader. Returns the error of a member whose log ends at `lastIndex`, if the
 * commit index of `leader`'s heartbeat shows that it has lost entries.
 */
export function lostDataError(
  leader: NodeId,
  commit: LogIndex,
  lastIndex: LogIndex,
): SkeinError | undefined {
  if (commit <= lastIndex) return undefined;
  return new SkeinError(
    'rolled-back',
    `it has acknowledged log entries up to ${commit} to ${leader}, and its log ends at ${lastIndex}: its data is an older copy`,
  );
}
