/** QEMU's backup job, which copies the marked chunks as they were at its start while writes go on. */

import { setTimeout as delay } from 'node:timers/promises';
import { runScript } from '../../../../agents/node/common/disk-script.ts';
import { nbdExport } from './block-graph.ts';
import { CHUNK_BYTES } from './digest-format.ts';
import type { Chunks } from './digests.ts';
import { AS_USER } from './run-files.ts';
import type { StorageDaemon } from './storage-daemon.ts';
import { ORDER_JOB } from './write-order.ts';

export type Backup = {
  /** Names of block nodes. */
  readonly source: string;
  readonly target: string;
  readonly bytesPerSecond: number;
  readonly onProgress?: (percent: number) => void;
  readonly signal: AbortSignal;
};

type Job = {
  readonly id: string;
  readonly status: string;
  readonly error?: string;
  readonly 'current-progress': number;
  readonly 'total-progress': number;
};

type BlockNode = {
  readonly 'node-name': string;
  readonly 'dirty-bitmaps'?: readonly { readonly name?: string; readonly count: number }[];
};

/** Where a session's own NBD server listens, below its directory. */
export const SERVER_SOCKET = 'sockets/marks';
const BITMAP = 'marked';
/**
 * The bitmap of the chunks written since a scrub began. It is kept across jobs, and is deleted with
 * its graph.
 */
const WRITTEN = 'written';
const POLL_MS = 100;
/**
 * How long a cancelled job may take to end. It is longer than the link monitor takes to give up on
 * a hanging disk, which also ends the job.
 */
const END_JOB_MS_MAX = 120_000;
/**
 * Matches the names of the block nodes that a session adds, but not the names of their children.
 */
const ADDED_NODE = /^(graph|target|marks)\d+$/;

/**
 * Runs the job. Resolves with QEMU's error message if reading or writing failed. If `signal`
 * aborts, the job keeps running in QEMU until `endJob` is called.
 */
export async function runBackup(daemon: StorageDaemon, job: Backup): Promise<string | undefined> {
  const { source, target, signal } = job;
  await daemon.execute('blockdev-backup', {
    'job-id': 'backup',
    device: source,
    target,
    sync: 'bitmap',
    bitmap: BITMAP,
    'bitmap-mode': 'never',
    speed: job.bytesPerSecond,
    'auto-dismiss': false,
    // With the default of 64 workers, writes queue behind 64 MiB.
    'x-perf': { 'max-workers': 2, 'max-chunk': 1024 * 1024 },
  });
  for (;;) {
    const state = await copyingJob(daemon);
    if (state === undefined) throw new Error('the job has vanished');
    if (state.status === 'concluded') return state.error;
    job.onProgress?.(Math.floor((100 * state['current-progress']) / (state['total-progress'] + 1)));
    await delay(POLL_MS, undefined, { signal });
  }
}

/** Gives a block node a bitmap, in which each write from now on marks its chunks. */
export async function addBitmap(daemon: StorageDaemon, node: string): Promise<void> {
  await daemon.execute('block-dirty-bitmap-add', { node, name: BITMAP, granularity: CHUNK_BYTES });
}

/**
 * Marks chunks in the bitmap of `source`. QMP cannot set bits, so qemu-io writes to those chunks of
 * an empty node `marks`, whose bitmap is then merged.
 */
export async function markChunks(
  daemon: StorageDaemon,
  { commands, bytes }: Chunks,
  where: Readonly<Record<'source' | 'marks' | 'directory', string> & { sizeBytes: number }>,
): Promise<void> {
  const { source, marks, directory, sizeBytes: size } = where;
  await daemon.execute('blockdev-add', { driver: 'null-co', 'node-name': marks, size });
  await addBitmap(daemon, marks);
  await daemon.execute('block-export-add', nbdExport(marks, marks));
  const script = `setpriv ${AS_USER.join(' ')} qemu-io -f raw "$1" < "$2" > /dev/null`;
  const url = `nbd+unix:///${marks}?socket=${directory}/${SERVER_SOCKET}`;
  await runScript('mark chunks', script, [url, commands]);
  const bitmaps = [{ node: marks, name: BITMAP }];
  await daemon.execute('block-dirty-bitmap-merge', { node: source, target: BITMAP, bitmaps });
  const marked = markedBytes(await blockNodes(daemon), marks);
  if (marked !== bytes)
    throw new Error(`${bytes} bytes are to be copied, but ${marked} are marked`);
}

/** Starts to track the writes to `node` for `unwrittenBytes`, discarding any earlier tracking. */
export async function trackWrites(daemon: StorageDaemon, node: string): Promise<void> {
  const bitmap = { node, name: WRITTEN };
  if (markedBytes(await blockNodes(daemon), node, WRITTEN) !== undefined) {
    await daemon.execute('block-dirty-bitmap-remove', bitmap);
  }
  await daemon.execute('block-dirty-bitmap-add', { ...bitmap, granularity: CHUNK_BYTES });
}

/**
 * The size in bytes of the marked chunks of `node` that have not been written since `trackWrites`.
 * Ends the tracking.
 */
export async function unwrittenBytes(daemon: StorageDaemon, node: string): Promise<number> {
  // A write marks its chunks only once all copies have completed it. A transaction waits for the
  // writes in flight, so that none of them is missed.
  const merge = { node, target: BITMAP, bitmaps: [WRITTEN] };
  await daemon.execute('transaction', {
    actions: [
      { type: 'block-dirty-bitmap-disable', data: { node, name: BITMAP } },
      { type: 'block-dirty-bitmap-merge', data: merge },
      { type: 'block-dirty-bitmap-disable', data: { node, name: WRITTEN } },
    ],
  });
  const nodes = await blockNodes(daemon);
  const [either, written] = [markedBytes(nodes, node), markedBytes(nodes, node, WRITTEN)];
  if (either === undefined || written === undefined) throw new Error('a bitmap has vanished');
  return either - written;
}

/**
 * Cancels and dismisses the block job, if there is one. A graph cannot be replaced while a job
 * runs. Rejects if the job still runs after `limitMs` of polling. The job and the daemon are left
 * running then, because the job may only be waiting for a quorum. The caller must keep the job's
 * block nodes, links and files, and call this again before the next job.
 */
export async function endJob(
  daemon: Pick<StorageDaemon, 'execute'>,
  limitMs: number = END_JOB_MS_MAX,
): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const job = await copyingJob(daemon);
    if (job === undefined) return;
    const { id, status } = job;
    if (status === 'concluded') return daemon.execute('job-dismiss', { id });
    if (waitedMs >= limitMs) {
      throw new Error(
        `a job that copies data has not ended ${limitMs / 1000} s after it was cancelled`,
      );
    }
    // The cancellation fails if the job has ended in the meantime.
    await daemon.execute('block-job-cancel', { device: id }).catch(() => {});
    await delay(POLL_MS);
  }
}

/**
 * Removes the exports, bitmap and block nodes that earlier graphs and finished jobs have left in
 * the daemon, including any from before a restart of the Skein process.
 */
export async function tidy(daemon: StorageDaemon, graph: string): Promise<void> {
  for (const { id } of await daemon.execute<{ id: string }[]>('query-block-exports')) {
    if (ADDED_NODE.test(id)) await daemon.execute('block-export-del', { id, mode: 'hard' });
  }
  const nodes = await blockNodes(daemon);
  if (markedBytes(nodes, graph) !== undefined) {
    await daemon.execute('block-dirty-bitmap-remove', { node: graph, name: BITMAP });
  }
  for (const { 'node-name': name } of nodes) {
    if (name === graph || !ADDED_NODE.test(name)) continue;
    await daemon.execute('blockdev-del', { 'node-name': name });
  }
}

/** The job that copies data, if there is one. */
async function copyingJob(daemon: Pick<StorageDaemon, 'execute'>): Promise<Job | undefined> {
  return (await daemon.execute<Job[]>('query-jobs')).find(({ id }) => id !== ORDER_JOB);
}

function blockNodes(daemon: StorageDaemon): Promise<readonly BlockNode[]> {
  return daemon.execute('query-named-block-nodes', { flat: true });
}

function markedBytes(
  nodes: readonly BlockNode[],
  node: string,
  bitmap = BITMAP,
): number | undefined {
  const bitmaps = nodes.find((one) => one['node-name'] === node)?.['dirty-bitmaps'];
  return bitmaps?.find(({ name }) => name === bitmap)?.count;
}
