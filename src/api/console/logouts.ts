/**
 * Sessions that were ended before their expiry: one record of limited size for each user, in the
 * replicated state. Only a logout writes, and it removes the records that have expired.
 */

import { createHash } from 'node:crypto';
import { INTERNAL_PREFIX, internalKey, listNewest } from '../../store/keys.ts';
import type { StoredObject } from '../../store/types.ts';
import { conflict } from '../status.ts';
import type { Grant } from './grants.ts';
import type { ConsoleComponents } from './types.ts';

type Ended = Pick<Grant, 'id' | 'startedAtMs' | 'expiresAtMs'>;
type Logouts = {
  readonly ended: readonly Ended[];
  /**
   * All of the user's sessions that started up to this time are logged out. It replaces the entries
   * that did not fit into `ended`.
   */
  readonly allUntilMs: number;
  /** When the last logged-out session expires. The record can be deleted after that. */
  readonly expiresAtMs: number;
};
type Components = Pick<ConsoleComponents, 'store' | 'clock'>;

const AREA = 'console-logouts';
const NONE: Logouts = { ended: [], allUntilMs: 0, expiresAtMs: 0 };
const ENDED_MAX = 32;
const REMOVALS_MAX = 64;
const ATTEMPTS_MAX = 3;

const keyOf = (user: string) => internalKey(AREA, createHash('sha256').update(user).digest('hex'));
const logoutsIn = (stored: StoredObject | undefined) => (stored?.object ?? NONE) as Logouts;

/** Whether this replica knows of the session's logout. */
export function isLoggedOut({ store }: Components, user: string, grant: Grant): boolean {
  const { ended, allUntilMs } = logoutsIn(store.get(keyOf(user)));
  return grant.startedAtMs <= allUntilMs || ended.some(({ id }) => id === grant.id);
}

/** Ends the session on all nodes. Rejects while there is no quorum. */
export async function recordLogout({ store, clock }: Components, user: string, grant: Grant) {
  const key = keyOf(user);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    await store.readBarrier();
    const nowMs = clock.nowMs();
    const own = store.get(key);
    const expired = listNewest(store, `${INTERNAL_PREFIX}${AREA}/`)
      .filter((one) => one.key !== key && logoutsIn(one).expiresAtMs <= nowMs)
      .slice(0, REMOVALS_MAX);
    const value = Buffer.from(JSON.stringify(withLogout(logoutsIn(own), grant, nowMs)));
    const result = await store.transact({
      checks: [
        own === undefined ? { key, is: 'absent' } : { key, is: 'at', revision: own.revision },
        ...expired.map(({ key, revision }) => ({ key, is: 'at' as const, revision })),
      ],
      operations: [
        { op: 'put', key, value, revisionOffset: -1 },
        ...expired.map(({ key }) => ({ op: 'delete' as const, key })),
      ],
    });
    if (result.kind === 'committed') return;
  }
  throw conflict({ group: '', plural: 'sessions' }, user);
}

function withLogout(before: Logouts, grant: Grant, nowMs: number): Logouts {
  const { id, startedAtMs, expiresAtMs } = grant;
  const ended = [...before.ended, { id, startedAtMs, expiresAtMs }]
    .filter((one) => one.expiresAtMs > nowMs)
    .sort((a, b) => b.startedAtMs - a.startedAtMs);
  return {
    ended: ended.slice(0, ENDED_MAX),
    allUntilMs: Math.max(before.allUntilMs, ended[ENDED_MAX]?.startedAtMs ?? 0),
    expiresAtMs: Math.max(before.expiresAtMs, expiresAtMs),
  };
}
