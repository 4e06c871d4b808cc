/**
 * The only write path to the store: fences, deadlines, and the mapping of outcomes to API errors.
 */

import type {
  Check,
  Need,
  Operation,
  Revision,
  StoredObject,
  TransactionResult,
} from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { OBJECT_BYTES_MAX } from '../objects/bulk.ts';
import type { ApiContext } from '../objects/context.ts';
import { type Encoded, versionAt } from '../objects/encode.ts';
import { barrier } from '../objects/freshness.ts';
import { fenced, objectTooLarge } from '../status.ts';

export type Write = {
  readonly checks: readonly Check[];
  readonly operations: readonly Operation[];
};

export type Committed = Exclude<TransactionResult, { readonly kind: 'fenced' }>;

/**
 * Commits a write. Rejects if the fence is stale, an object too large, or the store unavailable.
 */
export async function commit(
  { verbs, context }: VerbRequest,
  write: Write,
  need: Need | undefined,
): Promise<Committed> {
  const { fence, signal } = context;
  const deadlineMs = verbs.settings.writeDeadlineMs;
  for (const operation of write.operations) {
    const bytes = operation.op === 'put' ? operation.value.length : 0;
    if (bytes > OBJECT_BYTES_MAX) throw objectTooLarge(bytes, OBJECT_BYTES_MAX);
  }
  const result = await verbs.store.transact(
    fence === undefined ? write : { ...write, fence },
    signal === undefined ? { deadlineMs, need } : { deadlineMs, need, signal },
  );
  if (result.kind === 'fenced') {
    throw fenced(fence?.name ?? '', fence?.term ?? 0, result.newestTerm);
  }
  return result;
}

/**
 * The stored version that a put of `encoded` created at `revision`. Returns the store's own
 * instance if that version is still the current one.
 */
export function committedVersion(
  verbs: ApiContext,
  put: { readonly key: string; readonly encoded: Encoded; readonly revision: Revision },
  createRevision: Revision,
): StoredObject {
  const { key, encoded, revision } = put;
  const held = verbs.store.get(key);
  if (held !== undefined && held.revision === revision) return held;
  return versionAt(key, encoded, revision, createRevision);
}

/** After a lost race: resolves when the local replica has the winner's state. */
export async function catchUp(request: VerbRequest, found: Revision | 0): Promise<void> {
  const { verbs, context } = request;
  if (found === 0) return barrier(request);
  const { signal } = context;
  const wait = { deadlineMs: verbs.settings.writeDeadlineMs };
  await verbs.store.waitForRevision(found, signal === undefined ? wait : { ...wait, signal });
}
