/**
 * Writes the log of a new cluster with one voter, into a directory next to existing ones. It is
 * unused until cluster.json refers to it: that one rename switches to the new cluster, and a crash
 * before it changes nothing.
 */

import { readFile, rm } from 'node:fs/promises';
import { bootstrapConfState } from '../../raft/config-change.ts';
import { asIndex, asTerm } from '../../raft/types.ts';
import { createFileStorage } from '../consensus/file-storage.ts';
import { bootstrapGroup } from '../consensus/open-state.ts';
import { SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { syncDirectory, writePrivateFile } from '../lib/private-file.ts';
import { type Command, encodeCommand, TRANSACTION_ITEMS_MAX } from '../store/commands.ts';
import type { StoreState } from '../store/state.ts';
import type { Operation } from '../store/types.ts';

/**
 * Increment of a rebuilt state's revision. Clients may have seen revisions that it lacks, which
 * must never be reused for other states. More than any cluster writes between two backups; the
 * range of safe integers allows nine million such increments.
 */
export const REVISION_JUMP = 1_000_000_000;

const LOG_NAME = /^consensus-[0-9a-f]{8}$/;
/** The file with the name of the log that is being written. */
export const ATTEMPT = 'attempt';

/** Returns the directory of a new cluster's log, relative to the data directory. */
export const logName = (clusterId: string): string => `consensus-${clusterId.slice(0, 8)}`;

/** The last log position of a rebuilt state. */
export type Position = { readonly index: number; readonly term: number };

/** Applies operations to a rebuilt state, in new entries. Returns the position of the last one. */
export function edit(
  state: StoreState,
  position: Position,
  operations: readonly Operation[],
  client: string,
): Position {
  let { index } = position;
  for (let at = 0; at < operations.length; at += TRANSACTION_ITEMS_MAX) {
    const command: Command = {
      kind: 'transaction',
      transaction: { checks: [], operations: operations.slice(at, at + TRANSACTION_ITEMS_MAX) },
      client,
      sequence: index + 1,
      acknowledged: index,
      born: index,
    };
    const data = encodeCommand(command, state.encryption.inForce);
    index++;
    const term = asTerm(position.term);
    const [result] = state.apply([{ index: asIndex(index), term, data }]);
    invariant(result?.kind === 'committed', 'an offline edit is applied', { result });
  }
  return { index, term: position.term };
}

/**
 * Writes the log of cluster `clusterId`, whose only voter is `nodeId`, in `root`. Returns the
 * directory's name.
 */
export async function writeGroup(
  root: string,
  group: {
    readonly clusterId: string;
    readonly nodeId: string;
    readonly state: StoreState;
    readonly position: Position;
    /** Members of the former cluster: the group never admits their ids again. */
    readonly former: readonly string[];
  },
): Promise<string> {
  const { clusterId, nodeId, state, position, former } = group;
  const removed = [...new Set(former)].filter((peer) => peer !== nodeId);
  const name = logName(clusterId);
  const directory = `${root}/${name}`;
  await writePrivateFile(`${root}/${ATTEMPT}`, name);
  const storage = createFileStorage({ directory, nodeId, clusterId });
  const found = await storage.open();
  if (found.hardState || found.snapshot) {
    throw new SkeinError('config-invalid', `${directory} is there already`);
  }
  try {
    await bootstrapGroup(storage, state.snapshot(), {
      index: asIndex(position.index),
      term: asTerm(position.term),
      confState: { ...bootstrapConfState([nodeId]), ...(removed.length > 0 ? { removed } : {}) },
    });
  } finally {
    await storage.close();
  }
  // The files are durable; sync the directories that contain them as well.
  for (const path of [`${directory}/wal`, `${directory}/snapshots`, directory, root]) {
    await syncDirectory(path);
  }
  return name;
}

/**
 * Deletes the files of an interrupted attempt in `root`. Only those that the attempt itself
 * recorded: any other log may be the last copy of a user's data. `inUse` is the log in
 * cluster.json.
 */
export async function clearAttempt(root: string, inUse: string | undefined): Promise<void> {
  const name = await attemptIn(root);
  if (name === undefined) return;
  if (name !== inUse) await removeTree(`${root}/${name}`);
  await rm(`${root}/${ATTEMPT}`);
}

/** Returns the log that an interrupted attempt was writing in `root`. */
export async function attemptIn(root: string): Promise<string | undefined> {
  const text = await readFile(`${root}/${ATTEMPT}`, 'utf8').catch(() => '');
  return LOG_NAME.test(text) ? text : undefined;
}
