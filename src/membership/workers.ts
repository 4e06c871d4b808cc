/** Writes the records of workers: joining, new addresses and removal. */

import { isDeepStrictEqual } from 'node:util';
import { checkUnchanged } from '../store/keys.ts';
import type { Store } from '../store/types.ts';
import {
  CONFLICTS_MAX,
  memberNameKey,
  memberOfNode,
  type PutMemberOptions,
  type PutMemberOutcome,
  putRecord,
  tooManyConflicts,
} from './members.ts';
import { type WorkerRecord, workerKey } from './worker-records.ts';

/** As `putMember`. A node name belongs to one peer, whether replica or worker. */
export async function putWorker(
  store: Store,
  record: WorkerRecord,
  { mustExist = false, along = { checks: [], operations: [] } }: PutMemberOptions = {},
): Promise<PutMemberOutcome> {
  const key = workerKey(record.node);
  const nameKey = memberNameKey(record.node);
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const existing = store.get(key);
    const holder = memberOfNode(store, record.node);
    if (holder !== undefined && (holder.peer !== record.peer || existing === undefined)) {
      return { kind: 'name-taken', by: holder };
    }
    if (mustExist && existing === undefined) return { kind: 'absent' };
    if (isDeepStrictEqual(existing?.object, record)) return { kind: 'unchanged' };
    const result = await store.transact({
      checks: [
        ...along.checks,
        checkUnchanged(key, existing),
        checkUnchanged(nameKey, store.get(nameKey)),
      ],
      operations: [putRecord(key, record), ...along.operations],
    });
    if (result.kind === 'committed') return { kind: 'written' };
    if (result.kind === 'conflict' && along.checks.some((check) => check.key === result.key)) {
      return { kind: 'refused' };
    }
  }
  throw tooManyConflicts(record.node, 'written');
}

/**
 * Deletes the record of the worker `peer`: every replica closes its connections to it. Resolves with
 * false if the name is not that worker's any more.
 */
export async function deleteWorker(
  store: Store,
  { node, peer }: Pick<WorkerRecord, 'node' | 'peer'>,
): Promise<boolean> {
  const key = workerKey(node);
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const existing = store.get(key);
    if ((existing?.object as WorkerRecord | undefined)?.peer !== peer) return false;
    const checks = [checkUnchanged(key, existing)];
    const result = await store.transact({ checks, operations: [{ op: 'delete', key }] });
    if (result.kind === 'committed') return true;
  }
  throw tooManyConflicts(node, 'deleted');
}
