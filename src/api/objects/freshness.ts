/**
 * Freshness of reads: the meaning of `resourceVersion`, and waiting until the local replica has
 * caught up.
 */

import { SkeinError } from '../../lib/errors.ts';
import type { Revision } from '../../store/types.ts';
import { badRequest, failure, notUnsigned } from '../status.ts';
import type { ApiRequest } from './context.ts';

/** Maximum wait for a revision that the local replica has not applied yet. */
const FUTURE_WAIT_MS = 3_000;
/** Elections take one or two seconds at worst; a longer wait means that there is no quorum. */
const READ_DEADLINE_MS = 4_000;

/**
 * Parses a resourceVersion parameter; undefined if it is absent. `what` is the prefix of the error
 * message.
 */
export function parseRevision(text: string | undefined, what = ''): Revision | 0 | undefined {
  if (text === undefined || text === '') return undefined;
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value)) {
    const value = `resourceVersion: Invalid value: ${JSON.stringify(text)}`;
    throw badRequest(`${what}${value}: ${notUnsigned(text)}`);
  }
  return value as Revision | 0;
}

/** Resolves when the local replica reflects every acknowledged write (linearizable read). */
export function barrier({ verbs, context }: ApiRequest): Promise<void> {
  const { signal } = context;
  const deadlineMs = READ_DEADLINE_MS;
  return verbs.store.readBarrier(signal === undefined ? { deadlineMs } : { deadlineMs, signal });
}

/**
 * Resolves when the local replica has applied `revision`; 504 with upstream's message on timeout.
 */
export async function notOlderThan(
  { verbs, context }: ApiRequest,
  revision: Revision,
): Promise<void> {
  const { store } = verbs;
  if (store.revision() >= revision) return;
  const { signal } = context;
  const wait = { deadlineMs: FUTURE_WAIT_MS };
  try {
    await store.waitForRevision(revision, signal === undefined ? wait : { ...wait, signal });
  } catch (error) {
    if (!(error instanceof SkeinError) || error.code !== 'deadline-exceeded') throw error;
    const current = store.revision();
    throw failure(
      504,
      'Timeout',
      `Timeout: Too large resource version: ${revision}, current: ${current}`,
      {
        causes: [{ reason: 'ResourceVersionTooLarge', message: 'Too large resource version' }],
        retryAfterSeconds: 1,
      },
    );
  }
}

/**
 * Waits as a read's resourceVersion demands: absent: for all acknowledged writes; 0: not at all.
 */
export async function freshEnough(
  request: ApiRequest,
  resourceVersion: string | undefined,
): Promise<void> {
  const revision = parseRevision(resourceVersion);
  if (revision === undefined) return barrier(request);
  if (revision !== 0) return notOlderThan(request, revision);
}
