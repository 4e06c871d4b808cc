/**
 * Reads a stopped node from its data directory: its identity, its log and snapshot, and the state
 * that they contain. Never writes; the caller holds the directory's lock.
 */

import { readFile } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  identityOfLog,
  inspectStorage,
  lastPosition,
  newestConfState,
  type StorageReport,
} from '../consensus/inspect-storage.ts';
import { readSnapshotFile } from '../consensus/snapshot/files.ts';
import type { StoredState } from '../consensus/storage.ts';
import type { CommittedEntry } from '../consensus/types.ts';
import { VersionedMachine } from '../consensus/versioned-machine.ts';
import { OUR_LEVELS } from '../consensus/versions.ts';
import type { LogIdentity } from '../consensus/wal/segment.ts';
import {
  type ClusterFile,
  type DataPaths,
  dataPaths,
  logDirectory,
  readClusterFile,
} from '../data-directory/data-dir.ts';
import { readMachineRecord } from '../data-directory/machine-record.ts';
import { Keyring } from '../encryption/keyring.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { VERSION } from '../lib/version.ts';
import { identityFault } from '../membership/joining/own-identity.ts';
import { parseIdentity } from '../mesh/identity.ts';
import { readExchangeKey } from '../mesh/identity-keys.ts';
import { StoreState } from '../store/state.ts';

/** A reason other than its log that prevents the node from starting. */
export type IdentityFault = { readonly file: string; readonly what: string };

export type OfflineNode = {
  readonly paths: DataPaths;
  /** Undefined when there is none, or it cannot be read. */
  readonly cluster: ClusterFile | undefined;
  /** The peer id of the key file. */
  readonly peer: string | undefined;
  /** The keys in cluster.json. The log may hold a later generation. */
  readonly keyring: Keyring | undefined;
  readonly storage: StorageReport;
  readonly faults: readonly IdentityFault[];
};

/**
 * Most entries applied in one turn of the event loop. A running node also uses this code, to read
 * its former log after it has rejoined (see returning/), and must not be blocked.
 */
const PAGE_ENTRIES = 100;

/**
 * Reads the node in data directory `root`. Rejects with config-invalid when `root` is no data
 * directory of a node.
 */
export async function readOfflineNode(root: string): Promise<OfflineNode> {
  const paths = dataPaths(root);
  const faults: IdentityFault[] = [];
  const cluster = await readClusterFile(paths.cluster).catch((error: unknown) => {
    if (!(error instanceof SkeinError) || error.code === 'config-invalid') throw error;
    faults.push({ file: paths.cluster, what: messageOf(error.cause ?? error) });
    return undefined;
  });
  const peer = await readPeer(paths.identity, faults);
  const directory = logDirectory(paths, cluster ?? {});
  if (!cluster && !peer && faults.length === 0 && !(await identityOfLog(`${directory}/wal`))) {
    throw new SkeinError('config-invalid', `${root} is no data directory of a node`);
  }
  if (!cluster && faults.length === 0) faults.push({ file: paths.cluster, what: 'it is missing' });
  if (!peer) faults.push({ file: paths.identity, what: 'it is missing' });
  if (cluster && peer && cluster.peer !== peer) {
    const what = `it is the key of ${peer}, and cluster.json belongs to ${cluster.peer}`;
    faults.push({ file: paths.identity, what });
  }
  const expected: LogIdentity | undefined = cluster && {
    nodeId: cluster.peer,
    clusterId: cluster.clusterId,
  };
  const storage = await inspectStorage(directory, expected);
  const fault = cluster && (await startFault(paths, cluster, storage));
  if (fault) faults.push({ file: paths.cluster, what: messageOf(fault) });
  const opener = peer ? { peer, privateKey: await readExchangeKey(paths.identity) } : undefined;
  const keyring = cluster && new Keyring(cluster, opener);
  return { paths, cluster, peer, keyring, storage, faults };
}

/**
 * Rebuilds the state of a log: up to its commit index, or with all entries. Rejects with
 * data-damaged when the snapshot's content is invalid, with key-missing when its Secrets are
 * encrypted with a key that is not in `keyring`, with version-unsupported when a later version has
 * written it.
 */
export async function rebuildState(
  storage: StorageReport,
  through: 'commit' | 'end',
  keyring: Keyring | undefined,
): Promise<StoreState> {
  const state = new StoreState(keyring && { clusterKey: keyring });
  const machine = new VersionedMachine(state, { levels: OUR_LEVELS, product: VERSION });
  const { snapshot, state: stored } = storage;
  if (snapshot) await machine.restore(readSnapshotFile(snapshot), snapshot.meta.level);
  if (!stored) return state;
  const last = through === 'end' ? lastPosition(stored).index : (stored.hardState?.commit ?? 0);
  let page: CommittedEntry[] = [];
  for (const entry of stored.entries) {
    if (entry.index > last) break;
    if (entry.kind !== 'data') continue;
    page.push(entry);
    if (page.length < PAGE_ENTRIES) continue;
    machine.apply(page);
    page = [];
    await nextTurn();
  }
  machine.apply(page);
  return state;
}

/** The last positions of a log, to compare survivors. */
export type LogStanding = {
  readonly term: number;
  readonly commit: number;
  readonly firstIndex: number | undefined;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Number of entries after the commit index: they may have been acknowledged or not. */
  readonly uncertain: number;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
};

/** Returns the positions of an intact log. */
export function standingOf(stored: StoredState): LogStanding {
  const last = lastPosition(stored);
  const commit = stored.hardState?.commit ?? 0;
  const conf = newestConfState(stored);
  return {
    term: stored.hardState?.term ?? 0,
    commit,
    firstIndex: stored.entries[0]?.index,
    lastIndex: last.index,
    lastTerm: last.term,
    uncertain: last.index - commit,
    voters: [...new Set([...(conf?.voters ?? []), ...(conf?.votersOutgoing ?? [])])],
    learners: conf?.learners ?? [],
  };
}

/** Returns why a start would refuse the directory as a whole. */
async function startFault(
  { root, machine }: DataPaths,
  file: ClusterFile,
  { segments, findings }: StorageReport,
): Promise<Error | undefined> {
  const hasLog = segments.length > 0 || findings.length > 0;
  const record = await readMachineRecord(machine);
  return identityFault({ root, file, machine: record, hasLog, joining: false });
}

async function readPeer(path: string, faults: IdentityFault[]): Promise<string | undefined> {
  try {
    return parseIdentity(await readFile(path), path).id;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    faults.push({ file: path, what: messageOf(error) });
    return undefined;
  }
}
