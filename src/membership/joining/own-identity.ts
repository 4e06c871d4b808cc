/**
 * Checks that the data directory is the node's own, and its newest copy. A member that has
 * forgotten a Raft vote or an acknowledged write must not use its former identity. Every error
 * names the remedy, which is always the same: a new identity that replaces the old one.
 */

import type { ClusterFile } from '../../data-directory/data-dir.ts';
import { olderCopyError, rejoinRemedy } from '../../data-directory/lasting-refusal.ts';
import type { MachineRecord } from '../../data-directory/machine-record.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Refusal } from '../../mesh/introduction.ts';
import { removedError } from '../removal.ts';
import { supersededError } from './superseded.ts';

export type IdentityFacts = {
  /** The data directory. */
  readonly root: string;
  /** Its `cluster.json`. */
  readonly file:
    | Pick<
        ClusterFile,
        'clusterId' | 'node' | 'peer' | 'removed' | 'supersededBy' | 'starts' | 'settled'
      >
    | undefined;
  /** The machine's record of its node. */
  readonly machine: MachineRecord | undefined;
  /** True if the directory contains a log. */
  readonly hasLog: boolean;
  /** True if the node has a join token. */
  readonly joining: boolean;
};

/** Returns why a node must not start with this directory, or undefined if it may. */
export function identityFault(facts: IdentityFacts): SkeinError | undefined {
  const { root, file, machine, hasLog, joining } = facts;
  if (file === undefined) {
    if (hasLog) {
      return damaged(
        `${root} holds a log, but no cluster.json that says whose it is; put cluster.json back, or ${rejoinRemedy(root)}`,
      );
    }
    return machine === undefined || joining ? undefined : wiped(root, machine);
  }
  if (file.removed) return removedError(file.clusterId, root);
  if (file.supersededBy !== undefined) return supersededError(file.supersededBy, root);
  if (machine !== undefined && machine.peer !== file.peer) {
    return damaged(
      `${root} belongs to node "${file.node}" (${file.peer}) of cluster ${file.clusterId}, but this machine is node "${machine.node}" (${machine.peer}) of cluster ${machine.clusterId}; two machines must not share an identity: put this machine's own directory back, or ${rejoinRemedy(root)}`,
    );
  }
  const older = olderCopyError(root, file, machine);
  if (older !== undefined) return older;
  if (file.settled && !hasLog) {
    return damaged(
      `the log in ${root} is gone, but this node was a member already, and has lost the votes and writes that it had confirmed to the other members; ${rejoinRemedy(root)}`,
    );
  }
  return undefined;
}

/** Returns the error of a node whose hello message was refused by a member. */
export function refusedError(root: string, by: string, refusal: Refusal): SkeinError {
  const { kind, detail } = refusal;
  if (kind === 'older-copy') {
    return new SkeinError(
      'rolled-back',
      `${root} is an older copy of this node's data (${by} refused it: ${detail})`,
    );
  }
  return damaged(
    `${root} is in use elsewhere: ${by} refused this node, because ${detail}. A data directory is never copied to another machine: put this machine's own directory back, or ${rejoinRemedy(root)}`,
  );
}

function wiped(root: string, { node, clusterId }: MachineRecord): SkeinError {
  return damaged(
    `${root} is empty, but this machine was node "${node}" of cluster ${clusterId}; if the directory is on a disk of its own, mount it. If its data is lost: skein join with a token (of skein token create on a member) makes it a new node, which takes the place of its former self. To begin a new cluster here: skein reset --yes --data-dir ${root} first`,
  );
}

const damaged = (text: string): SkeinError => new SkeinError('data-damaged', text);
