/**
 * The registry of operational errors: failures that are no bug (a peer is gone, a deadline passed,
 * Docker refused). Each has a literal `code` that callers branch on, never on the message. Only the
 * API maps them to a Kubernetes Status.
 */

/** Every operational error code, with one line on when it is raised. */
export const ERROR_CODES = {
  aborted: 'The caller withdrew, or the component is stopping.',
  'deadline-exceeded': 'The work did not end before its deadline; its outcome may be unknown.',
  'no-leader': 'No leader is known, or a quorum of voters is out of reach.',
  'not-leader': 'This node does not lead; the hint may name who does.',
  'proposal-dropped':
    'The leader refused a proposal before it entered the log; it certainly has no effect.',
  'outcome-unknown': 'A write was sent, and its fate could not be learnt.',
  fenced: 'A write carried the term of a leadership that has ended.',
  'peer-unreachable': 'No connection to the peer could be made, or it broke.',
  'not-admitted': 'The peer is not a member of this cluster, or the token is wrong.',
  'role-changed':
    'The node has become a worker or a replica, or has changed its runtime, and must start again.',
  'stream-closed': 'The other side closed the stream before the exchange was complete.',
  'frame-too-large': 'A frame exceeds the limit of its protocol.',
  'message-invalid': 'A request or answer of another node does not fit its declared schema.',
  overloaded: 'Too much of this work is under way here; it may be tried again later.',
  'remote-failed': 'The peer does not serve the request, or its handler failed unexpectedly.',
  'outbound-failed': 'A call to a server outside the cluster failed, at that server or at a proxy.',
  'mailbox-full': 'The actor cannot take the message now.',
  'actor-stopped': 'The actor has stopped, or never existed.',
  'data-damaged': 'Stored data fails its checksum, or belongs to another node.',
  'rolled-back':
    'The data of this member is an older copy, or of a history that the cluster has lost.',
  'files-changed': 'Files were written while they were read, so their copy is not of one instant.',
  'key-missing': 'Stored secrets are encrypted under a key that this node does not have.',
  'version-unsupported':
    'The cluster, or stored data, is of a version that this one does not understand.',
  'disk-failed': 'A durable write failed; the process must end.',
  'disk-silent': 'The disk does not answer, and the local state stands still because of that.',
  'store-full': 'There is no room for more: the space quota is used up, or the disk nearly full.',
  'command-failed': 'A program we ran could not start, failed, or took too long.',
  'lease-ended': 'The lease of a fault has ended, so that nothing more may be changed under it.',
  'runtime-failed': 'The container runtime refused or failed a call.',
  'network-failed': 'Pod network, routes or nftables could not be set up.',
  'config-invalid': 'A flag, variable or configuration key has a bad value.',
  'prerequisite-missing': 'The machine lacks something Skein needs.',
  'api-status': 'The API answered with a Status that is not Success.',
} as const;

export type ErrorCode = keyof typeof ERROR_CODES;

export type SkeinErrorOptions = {
  /** The underlying error. */
  readonly cause?: unknown;
  /** True if the same call may succeed later without a change by the caller. Default false. */
  readonly retryable?: boolean;
};

/** Base of all operational errors. */
export class SkeinError extends Error {
  override readonly name: string = 'SkeinError';
  readonly code: ErrorCode;
  readonly retryable: boolean;

  constructor(code: ErrorCode, message: string, options: SkeinErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retryable = options.retryable ?? false;
  }
}

/** Returns the message of any thrown value, for logs and Status messages. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * For an error that a module creates once, while it loads. Its stack would tell nothing, and would
 * keep the code of the loading modules in memory.
 */
export function withoutStack<E extends Error>(error: E): E {
  error.stack = String(error);
  return error;
}

/** True if `error` is an operational error with one of `codes`. */
export function hasCode(error: unknown, ...codes: readonly ErrorCode[]): error is SkeinError {
  return error instanceof SkeinError && codes.includes(error.code);
}

/** Converts anything that a handler threw to an operational error. */
export function toOperational(error: unknown, method: string): SkeinError {
  if (error instanceof SkeinError) return error;
  return new SkeinError('remote-failed', `${method} failed: ${messageOf(error)}`, { cause: error });
}

/** Rebuilds an operational error from the code and message sent by another node or thread. */
export function toSkeinError(code: string, message: string, retryable: boolean): SkeinError {
  if (isErrorCode(code)) return new SkeinError(code, message, { retryable });
  // A newer version may have more codes; its message is kept.
  return new SkeinError('remote-failed', `${code}: ${message}`, { retryable });
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(ERROR_CODES, code);
}

/**
 * The remedy for a member whose log is unusable. It avoids deleting the data directory, which would
 * delete the member's volumes too.
 */
export const REJOIN_REMEDY =
  'remove the member from the cluster, and join it anew (a node after skein reset --yes --keep-pods, which keeps its volumes)';
