/** Moves the files of a node that has accepted an offer from its former cluster to the recovered one. */

import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import {
  type ClusterFile,
  type DataPaths,
  readClusterFile,
  writeClusterFile,
} from '../../data-directory/data-dir.ts';
import { keepKeys, keepLog, replacedDirectory } from '../../data-directory/former-files.ts';
import { clearMachineRecord } from '../../data-directory/machine-record.ts';
import { type ReturnFile, returnFilePath } from '../../data-directory/return-file.ts';
import { sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { removeTree } from '../../lib/linux/remove-tree.ts';
import type { Logger } from '../../lib/logger.ts';
import { removePrivateFile, syncDirectory } from '../../lib/private-file.ts';
import { parseOffer, type ReturnOffer } from '../../membership/return-offer.ts';
import { logName } from '../group-files.ts';

/** The steps of a return, in order. */
export type ReturnStep = 'join' | 'keep' | 'commit' | 'finish';

export type ReturnComponents = {
  readonly paths: DataPaths;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Called at the start of each step; an error ends the return there. Default: nothing. */
  readonly onStep?: (step: ReturnStep) => void;
};

/** A return that has yet to join. */
export type PendingReturn = {
  /** The key file with which the mesh must start. */
  readonly identity: string;
  /**
   * Calls `join`, again and again while the survivor does not answer, and saves the result as this
   * node's membership. Rejects with not-admitted and the remedy when the join is refused, and with
   * aborted.
   */
  complete(join: (token: string) => Promise<ClusterFile>): Promise<void>;
};

type Return = ReturnComponents & {
  readonly file: ReturnFile;
  readonly offer: ReturnOffer;
  /** The directory for the former files. */
  readonly kept: string;
};

const AGAIN_MS = 3000;

const nextIdentity = ({ root }: DataPaths): string => `${root}/identity.next`;

/**
 * Continues the return that `file` records, from wherever it was interrupted. Undefined if no join is
 * left to do. The caller holds the data directory's lock.
 */
export async function resumeReturn(
  components: ReturnComponents,
  file: ReturnFile,
): Promise<PendingReturn | undefined> {
  const { paths } = components;
  const cluster = await readClusterFile(paths.cluster);
  // The node's start reports a data directory without cluster.json.
  if (cluster === undefined) return undefined;
  const offer = parseOffer(file.offer);
  if (offer === undefined) {
    const text = `${returnFilePath(paths.root)} lacks the data that this node needs to return to the recovered cluster; delete that file, and start the node again`;
    throw new SkeinError('data-damaged', text);
  }
  const kept = replacedDirectory(paths.root, file.atMs);
  const self: Return = { ...components, file, offer, kept };
  if (cluster.peer !== file.peer) await finish(self);
  else if (cluster.clusterId !== offer.fork.clusterId) await abandon(self);
  else return { identity: nextIdentity(paths), complete: (join) => complete(self, cluster, join) };
  return undefined;
}

async function complete(
  self: Return,
  former: ClusterFile,
  join: (token: string) => Promise<ClusterFile>,
): Promise<void> {
  const { paths, kept, onStep } = self;
  onStep?.('join');
  const joined = await joinPatiently(self, join);
  onStep?.('keep');
  await keepKeys(paths, kept, former);
  // The machine's record names the former identity, so the next start would be refused.
  await clearMachineRecord(paths.machine);
  onStep?.('commit');
  const { localKey } = former;
  const log = logName(joined.clusterId);
  await writeClusterFile(paths.cluster, { ...joined, log, ...(localKey && { localKey }) });
  await finish(self);
}

async function joinPatiently(
  { paths: { root }, file, offer, clock, log, signal }: Return,
  join: (token: string) => Promise<ClusterFile>,
): Promise<ClusterFile> {
  for (;;) {
    try {
      return await join(offer.token);
    } catch (cause) {
      if (!(cause instanceof SkeinError) || cause.code === 'aborted') throw cause;
      if (!cause.retryable) {
        throw new SkeinError(
          'not-admitted',
          `this node could not return to cluster ${file.clusterId}, which was recovered without it: ${messageOf(cause)}. Its data is unchanged, and the next start tries again; to give it up: skein reset --yes --keep-pods --data-dir ${root}, then skein join with a token of the recovered cluster`,
          { cause },
        );
      }
      const text =
        'the recovered cluster does not answer, retrying; if it is lost too, stop this node and run skein recover';
      log.warn({ error: messageOf(cause) }, text);
      await sleep(AGAIN_MS, clock, signal);
    }
  }
}

/** Completes a return after cluster.json has been replaced. Each step can be repeated. */
async function finish({ paths, kept, offer, onStep }: Return): Promise<void> {
  onStep?.('finish');
  if (existsSync(nextIdentity(paths))) await rename(nextIdentity(paths), paths.identity);
  await keepLog(paths, kept, offer.fork);
  await removePrivateFile(returnFilePath(paths.root));
  await syncDirectory(paths.root);
}

/**
 * Gives up the return, because `skein recover` was run on this node before it had joined. `kept`
 * holds only copies, so it can be deleted.
 */
async function abandon({ paths, kept }: Return): Promise<void> {
  await removeTree(kept);
  await removePrivateFile(nextIdentity(paths));
  await removePrivateFile(returnFilePath(paths.root));
}
