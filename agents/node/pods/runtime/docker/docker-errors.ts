/**
 * Classifies Docker's errors. Its API reports most causes only as text; only this file and
 * pull-failure.ts match on it.
 */

import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';

/** The parts of dockerode's errors that we use. */
type DockerFailure = {
  readonly statusCode?: number;
  readonly json?: { readonly message?: string };
  readonly code?: string;
};

/** The HTTP status of an error; undefined if the daemon did not respond. */
export function statusCodeOf(error: unknown): number | undefined {
  return (error as DockerFailure | undefined)?.statusCode;
}

/** The daemon's message, without dockerode's prefix. */
export function dockerMessage(error: unknown): string {
  const json = (error as DockerFailure | undefined)?.json;
  return json?.message ?? messageOf(error).replace(/^\(HTTP code \d+\) [a-z ]+ - (.*?) ?$/s, '$1');
}

/** The operational error for a failed call; retryable without a response, or with a 5xx. */
export function runtimeError(what: string, error: unknown): SkeinError {
  if (error instanceof SkeinError) return error;
  const status = statusCodeOf(error);
  return new SkeinError('runtime-failed', `${what}: ${dockerMessage(error)}`, {
    cause: error,
    retryable: status === undefined || status >= 500,
  });
}

/** A line of a streamed response. `error` is deprecated since API 1.48. */
export type StreamLine = {
  readonly error?: string;
  readonly errorDetail?: { readonly message?: string };
};

/** The failure that a line reports, if any. */
export function errorOfLine({ error, errorDetail }: StreamLine): string | undefined {
  return errorDetail?.message || error || undefined;
}

/**
 * The name of an image that the containerd store has tagged but cannot unpack. A load reports this
 * failure as a progress line, not as an error.
 */
export function notUnpackedIn(progress: string): string | undefined {
  return /^Error unpacking image (\S+): /.exec(progress)?.[1];
}
