/**
 * Classifies Docker's errors. Its API reports most causes only as text; only this file matches on
 * it.
 */

import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';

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
  return json?.message ?? messageOf(error);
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

/** Docker's messages for an unreachable registry. */
const UNREACHABLE = [
  'dial tcp',
  'dial udp',
  'no such host',
  'connection refused',
  'connection reset',
  'network is unreachable',
  'no route to host',
  'i/o timeout',
  'tls handshake timeout',
  'client.timeout exceeded',
  'context deadline exceeded',
  'server misbehaving',
  'temporary failure in name resolution',
  'unexpected eof',
  '": eof',
];

/** True if a failed pull means that the registry did not answer, rather than that it refused. */
export function isRegistryUnreachable(message: string): boolean {
  const text = message.toLowerCase();
  return UNREACHABLE.some((phrase) => text.includes(phrase));
}

/**
 * How Docker's stores word a registry's 429, and its 502, 503 or 504. The containerd store may
 * quote nothing but the registry's own text. Each pattern needs a space, which image names cannot
 * contain, or the start of the message. So an image name quoted in the message does not match.
 */
const RATE_LIMITED =
  /(?:^|\s)toomanyrequests(?::|$)|too many requests|(?:HTTP|:) 429\s|rate limit|(?:rate|quota) exceeded/i;
const UNAVAILABLE = /: 50[234](?:\s|$)|bad gateway|service unavailable|gateway time-?out/i;

/**
 * The HTTP status of a registry's temporary failure, guessed from Docker's message: 429 for a rate
 * limit, and 503 for any of 502, 503 and 504.
 */
export function busyStatusIn(message: string): 429 | 503 | undefined {
  if (RATE_LIMITED.test(message)) return 429;
  return UNAVAILABLE.test(message) ? 503 : undefined;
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
