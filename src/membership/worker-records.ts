/**
 * The records of workers, under `/skein/workers/` by node name. They are apart from the records of
 * replicas, so that code which hands keys or votes to "all members" cannot reach a worker.
 */

import type { MemberRecord } from '../data-directory/data-dir.ts';
import { internalKey, listNewest } from '../store/keys.ts';
import type { StoreReader } from '../store/types.ts';

export const WORKERS_PREFIX = '/skein/workers/';

export type WorkerRecord = Omit<MemberRecord, 'start' | 'incarnation'> & {
  /** False for a machine that joined with a token of `--role worker`: it is never promoted. */
  readonly trusted: boolean;
  /** The worker runs with `--link metered`, so it is probed rarely and not promoted. */
  readonly metered?: true;
};

export const workerKey = (node: string): string => internalKey('workers', node);

/** Returns the worker that runs node `name`. */
export function workerOfNode(
  store: Pick<StoreReader, 'get'>,
  name: string,
): WorkerRecord | undefined {
  return store.get(workerKey(name))?.object as WorkerRecord | undefined;
}

/** Returns all workers, sorted by name. */
export function readWorkers(store: Pick<StoreReader, 'list'>): readonly WorkerRecord[] {
  return listNewest(store, WORKERS_PREFIX).map(({ object }) => object as WorkerRecord);
}

/**
 * Calls `listener` for every worker now, and for each later change: with the worker's peer id, and its
 * record unless it is gone. Returns the function that stops it.
 */
export function followWorkers(
  store: Pick<StoreReader, 'list' | 'watch'>,
  listener: (peer: string, record: WorkerRecord | undefined) => void,
): () => void {
  const started = store.watch(WORKERS_PREFIX, undefined, (events) => {
    for (const { type, object, previous } of events) {
      const now = type === 'put' ? (object.object as WorkerRecord) : undefined;
      const before = previous?.object as WorkerRecord | undefined;
      if (before !== undefined && before.peer !== now?.peer) listener(before.peer, undefined);
      if (now !== undefined) listener(now.peer, now);
    }
  });
  for (const record of readWorkers(store)) listener(record.peer, record);
  return () => {
    if (started.kind === 'watching') started.watch.close();
  };
}
