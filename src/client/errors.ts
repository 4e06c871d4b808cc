/** Predicates for errors of the client. Callers branch on them, never on the message. */

import { ApiError } from '../api/status.ts';

export { ApiError };

function hasReason(error: unknown, reason: string): boolean {
  return error instanceof ApiError && error.reason === reason;
}

/** NotFound: the object or its namespace does not exist. */
export function isNotFound(error: unknown): boolean {
  return hasReason(error, 'NotFound');
}

/** AlreadyExists: create with the name of an existing object. */
export function isAlreadyExists(error: unknown): boolean {
  return hasReason(error, 'AlreadyExists');
}

/**
 * Conflict: the object changed since it was read, was replaced by another of the same name, or a
 * precondition failed: read it again.
 */
export function isConflict(error: unknown): boolean {
  return hasReason(error, 'Conflict') || isForReplacedObject(error);
}

/**
 * A patch with the uid of a deleted object whose name was reused gets Invalid instead of Conflict.
 */
function isForReplacedObject(error: unknown): boolean {
  if (!(error instanceof ApiError) || !isInvalid(error)) return false;
  return (error.status.details?.causes ?? []).some(({ field }) => field === 'metadata.uid');
}

/** Invalid: validation refused the object. */
function isInvalid(error: unknown): boolean {
  return hasReason(error, 'Invalid');
}

/** Forbidden: admission or authorization refused the request. */
export function isForbidden(error: unknown): boolean {
  return hasReason(error, 'Forbidden');
}

/** Create in a terminating namespace. */
export function isNamespaceTerminating(error: unknown): boolean {
  return (
    error instanceof ApiError &&
    error.reason === 'Forbidden' &&
    (error.status.details?.causes ?? []).some((cause) => cause.reason === 'NamespaceTerminating')
  );
}

/** No quorum, a timeout or an internal error: the same call may succeed later. */
export function isTransient(error: unknown): boolean {
  return error instanceof ApiError && (error.status.code === 429 || error.status.code >= 500);
}
