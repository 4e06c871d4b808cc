/**
 * `skein verify <data-dir>`: checks whether a node could start from its disk, and with which state.
 */

import type { Finding, SegmentReport } from '../consensus/inspect-storage.ts';
import { shareDataDir } from '../data-directory/data-dir.ts';
import { readRefusal, refusalPath } from '../data-directory/refusal-file.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { readMembers } from '../membership/members.ts';
import { listNewest } from '../store/keys.ts';
import type { StoreState } from '../store/state.ts';
import {
  type LogStanding,
  type OfflineNode,
  readOfflineNode,
  rebuildState,
  standingOf,
} from './offline-node.ts';

export type DataDirReport = {
  readonly dataDir: string;
  /** True if the node could start. */
  readonly intact: boolean;
  readonly node: string | undefined;
  readonly peer: string | undefined;
  readonly clusterId: string | undefined;
  readonly log: {
    readonly directory: string;
    readonly segments: readonly SegmentReport[];
    /** Undefined when the log is corrupt. */
    readonly standing: LogStanding | undefined;
  };
  readonly snapshot:
    | {
        readonly file: string;
        readonly index: number;
        readonly term: number;
        readonly bytes: number;
      }
    | undefined;
  /** The node's state, applied or not; undefined when it cannot be rebuilt. */
  readonly state:
    | {
        readonly revision: number;
        readonly objects: number;
        readonly members: readonly { readonly node: string; readonly peer: string }[];
      }
    | undefined;
  readonly findings: readonly Finding[];
  readonly leftovers: readonly string[];
};

/**
 * Verifies the data directory `root`. Rejects with config-invalid when a process uses it, or when
 * it is no data directory.
 */
export async function verifyDataDir(root: string): Promise<DataDirReport> {
  const lock = await shareDataDir(root);
  try {
    return await reportOn(root, await readOfflineNode(root));
  } finally {
    await lock.release();
  }
}

async function reportOn(root: string, node: OfflineNode): Promise<DataDirReport> {
  const { cluster, peer, storage, faults } = node;
  const findings: Finding[] = [
    ...faults.map(({ file, what }) => ({ kind: 'damaged', file, what }) as const),
    ...storage.findings,
  ];
  const refusal = cluster && (await readRefusal(root, cluster));
  if (refusal !== undefined) {
    const what = `this node is refused: ${refusal.why}`;
    findings.push({ kind: 'damaged', file: refusalPath(root), what });
  }
  const state = await describeState(node, findings);
  const { snapshot } = storage;
  return {
    dataDir: root,
    intact: findings.every(({ kind }) => kind === 'torn'),
    node: cluster?.node,
    peer: cluster?.peer ?? peer,
    clusterId: cluster?.clusterId,
    log: {
      directory: storage.directory,
      segments: storage.segments,
      standing: storage.state && standingOf(storage.state),
    },
    snapshot: snapshot && {
      file: snapshot.path,
      index: snapshot.meta.index,
      term: snapshot.meta.term,
      bytes: snapshot.size,
    },
    state,
    findings,
    leftovers: storage.leftovers,
  };
}

/** Throws data-damaged if an object is not valid JSON. */
function refuseGarbage(state: StoreState): void {
  for (const { key, bytes } of listNewest(state, '/')) {
    try {
      JSON.parse(bytes.toString('utf8'));
    } catch (cause) {
      throw new SkeinError('data-damaged', `the object ${key} cannot be read`, { cause });
    }
  }
}

/**
 * Applies the entries that a start would apply. A valid checksum shows that bytes are unchanged,
 * not that they are valid.
 */
async function describeState(
  { storage, keyring }: OfflineNode,
  findings: Finding[],
): Promise<DataDirReport['state']> {
  if (!storage.state) return undefined;
  try {
    const state = await rebuildState(storage, 'commit', keyring);
    refuseGarbage(state);
    return {
      revision: state.revision(),
      objects: state.count('/'),
      members: readMembers(state).map(({ node, peer }) => ({ node, peer })),
    };
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    const file = storage.snapshot?.path ?? storage.directory;
    findings.push({ kind: 'damaged', file, what: messageOf(error) });
    return undefined;
  }
}
