/**
 * What `skein status` reports about former members after a recovery: writes that only they had, and
 * a former member that was recovered too. Read from the store, so every replica reports it.
 */

import { awaitedReturns, type ReturnToken } from '../../membership/return-offer.ts';
import { internalKey, listNewest } from '../../store/keys.ts';
import type { Store, StoreReader } from '../../store/types.ts';

/** Stays in the store until `skein lost-writes --dismiss`. */
export type LostWritesRecord = {
  readonly node: string;
  /** The file on that node; with `error`, the directory of its former log. */
  readonly path: string;
  /** The number of lost writes, without those that the cluster makes again by itself. */
  readonly count: number;
  /** Descriptions of the first few lost writes. */
  readonly names: readonly string[];
  /** Why the former log could not be compared. */
  readonly error?: string;
};

const AREA = 'lost-writes';
const PREFIX = `/skein/${AREA}/`;

export const lostWritesKey = (id: string): string => internalKey(AREA, id);

/** Returns the health checks of `skein status`; none in a cluster without such a history. */
export function returnFindings(store: StoreReader) {
  const rivals = awaitedReturns(store).filter(({ rival }) => rival !== undefined);
  return [
    ...rivals.map((token) => ({ check: 'recovery', why: describeRival(token) })),
    ...listNewest(store, PREFIX).map(({ object }) => ({
      check: AREA,
      why: undefined,
      note: describeLostWrites(object as LostWritesRecord),
    })),
  ];
}

/** Returns `problem; remedy`. */
export function describeLostWrites({ node, path, count, names, error }: LostWritesRecord): string {
  const dismiss = 'then skein lost-writes --dismiss';
  if (error !== undefined) {
    return `${node} has returned, and its former log could not be searched for writes that only it had (${error}); run skein verify ${path} on ${node}, ${dismiss}`;
  }
  const more = count > names.length ? ` and ${count - names.length} more` : '';
  const what = count === 1 ? '1 write' : `${count} writes`;
  return `${node} has returned with ${what} that the cluster lacks (${names.join(', ')}${more}), kept in ${path}; run skein lost-writes on ${node}, ${dismiss}`;
}

/** Returns `problem; remedy`. */
export function describeRival({ former: { node }, rival }: ReturnToken): string {
  return `${node} was recovered too, as cluster ${rival}: the two machines are two clusters now, and neither has lost anything; choose one to give up, save its objects with skein backup create, then run there: skein reset --yes --keep-pods, and skein join with a token of the other`;
}

/** Deletes the records; the files stay. Returns their number. */
export async function dismissLostWrites(store: Store): Promise<number> {
  await store.readBarrier();
  const operations = listNewest(store, PREFIX).map(({ key }) => ({ op: 'delete', key }) as const);
  if (operations.length > 0) await store.transact({ checks: [], operations });
  return operations.length;
}
