/** The mesh knows peers only by their ids. Errors that reach a user need the node's name. */

import { hasCode, SkeinError } from '../lib/errors.ts';

/** Adds the name of `node` to an error that says it could not be asked. The code stays. */
export function nameSilentNode(error: unknown, node: string): unknown {
  return hasCode(error, 'peer-unreachable', 'deadline-exceeded')
    ? withPrefix(error, `node "${node}" does not answer`)
    : error;
}

/** Adds the name of `node` to the error of a stream that broke. The code stays. */
export function nameLostNode(error: Error, node: string): Error {
  return hasCode(error, 'peer-unreachable', 'stream-closed')
    ? withPrefix(error, `the connection to node "${node}" broke`)
    : error;
}

function withPrefix(cause: SkeinError, prefix: string): SkeinError {
  const { code, message, retryable } = cause;
  return new SkeinError(code, `${prefix}: ${message}`, { cause, retryable });
}
