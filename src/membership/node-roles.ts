/** The port through which the node-roles controller reads and changes the roles of nodes. */

import type { NodeRoles } from '../../agents/cluster/index.ts';
import type { MemberRecord } from '../data-directory/data-dir.ts';
import { checkUnchanged } from '../store/keys.ts';
import type { Store } from '../store/types.ts';
import { recordJoin } from './joining/join-tokens.ts';
import { MEMBERS_PREFIX, memberKey, memberOfNode, putMember, readMembers } from './members.ts';
import { canHoldStore } from './replica-memory.ts';
import { WORKERS_PREFIX, type WorkerRecord, workerKey, workerOfNode } from './worker-records.ts';

export function nodeRoles(store: Store): NodeRoles {
  return {
    roleOf(node) {
      const worker = workerOfNode(store, node);
      if (worker !== undefined) return worker.trusted ? 'worker' : 'untrusted-worker';
      return memberOfNode(store, node) && 'replica';
    },
    isMetered: (node) => workerOfNode(store, node)?.metered === true,
    canHoldStore: (node) => canHoldStore(store, workerOfNode(store, node) ?? { node }),
    replicas: () => readMembers(store).map(({ node }) => node),
    follow(listener) {
      const watches = [MEMBERS_PREFIX, WORKERS_PREFIX].map((prefix) =>
        store.watch(prefix, undefined, (events) => {
          for (const { object } of events) listener((object.object as MemberRecord).node);
        }),
      );
      return () => {
        for (const started of watches) if (started.kind === 'watching') started.watch.close();
      };
    },
    promote: (node) => promoteWorker(store, node),
  };
}

/**
 * Makes a trusted worker a member, in one transaction. Resolves with false if there is none of that
 * name, or its record changed meanwhile. The node then fetches its keys, and restarts as a replica.
 */
async function promoteWorker(store: Store, node: string): Promise<boolean> {
  const key = workerKey(node);
  const existing = store.get(key);
  const { trusted, metered: _, ...record } = (existing?.object ?? {}) as WorkerRecord;
  if (trusted !== true || store.get(memberKey(record.peer)) !== undefined) return false;
  const along = {
    checks: [checkUnchanged(key, existing)],
    operations: [{ op: 'delete', key } as const, recordJoin(record.peer)],
  };
  return (await putMember(store, record, { along })).kind === 'written';
}
