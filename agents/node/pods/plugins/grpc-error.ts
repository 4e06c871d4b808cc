/** The status codes of gRPC, and the error of a failed call. Pure. */

import { messageOf } from '../../../../src/lib/errors.ts';

export const Code = {
  Canceled: 1,
  Unknown: 2,
  InvalidArgument: 3,
  DeadlineExceeded: 4,
  NotFound: 5,
  AlreadyExists: 6,
  PermissionDenied: 7,
  ResourceExhausted: 8,
  FailedPrecondition: 9,
  Aborted: 10,
  OutOfRange: 11,
  Unimplemented: 12,
  Internal: 13,
  Unavailable: 14,
  DataLoss: 15,
  Unauthenticated: 16,
} as const;

export type Code = (typeof Code)[keyof typeof Code];

type GrpcErrorOptions = ErrorOptions & { readonly isFromServer?: boolean };

export class GrpcError extends Error {
  override readonly name = 'GrpcError';
  readonly code: Code;
  /** True if the server sent this status. A lost connection or a deadline has a code too. */
  readonly isFromServer: boolean;

  constructor(code: Code, message: string, options: GrpcErrorOptions = {}) {
    super(message, options);
    this.code = code;
    this.isFromServer = options.isFromServer ?? false;
  }
}

export function hasStatus(error: unknown, code: Code): boolean {
  return error instanceof GrpcError && error.code === code;
}

/**
 * The message of any error. A gRPC status is formatted as Go prints it, since users search for that
 * text.
 */
export function grpcMessageOf(error: unknown): string {
  if (!(error instanceof GrpcError)) return messageOf(error);
  const name = Object.entries(Code).find(([, code]) => code === error.code)?.[0];
  return `rpc error: code = ${name} desc = ${error.message}`;
}

/** The header `grpc-message` is percent-encoded; an invalid one is returned unchanged. */
export function decodeStatusMessage(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
