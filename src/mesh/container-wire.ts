/** The wire format of container tunnels: one session per stream. */

import type {
  ContainerTarget,
  ExecExit,
  ExecOptions,
  LogOptions,
  PortTarget,
} from '../contracts/container-streams.ts';
import { decode, encode } from '../lib/codec.ts';
import { SkeinError, toSkeinError } from '../lib/errors.ts';

export const CONTAINER_PROTOCOL = '/skein/containers/1';

/** Tag: the first byte of a frame. */
export const TAG = {
  /** Client, first frame: a SessionRequest. */
  open: 0,
  /** Server, first frame: the session has started. */
  opened: 1,
  /** Server: an error, instead of `opened` or later. */
  failed: 2,
  /** Client: bytes for standard input or the port. */
  input: 3,
  /** Client: no more input. */
  inputEnd: 4,
  /** Client: the terminal's size, two big-endian 16 bit numbers. */
  resize: 5,
  /** Server: bytes of standard output, the log or the port. */
  output: 6,
  /** Server: bytes of standard error. */
  errorOutput: 7,
  /** Server, last frame: the exit status. */
  exit: 8,
} as const;

export type SessionRequest =
  | { readonly kind: 'logs'; readonly target: ContainerTarget; readonly options: LogOptions }
  | { readonly kind: 'exec'; readonly target: ContainerTarget; readonly options: ExecOptions }
  | {
      readonly kind: 'attach';
      readonly target: ContainerTarget;
      readonly options: Omit<ExecOptions, 'command'>;
    }
  | {
      readonly kind: 'port-forward';
      readonly target: PortTarget;
      readonly port: number;
    };

const KINDS: readonly string[] = ['logs', 'exec', 'attach', 'port-forward'];

/**
 * Decodes the opening frame. Throws data-damaged if it is malformed: the peers' versions differ.
 */
export function decodeSessionRequest(payload: Uint8Array): SessionRequest {
  const value = decode(payload) as SessionRequest | null;
  if (value !== null && typeof value === 'object' && KINDS.includes(value.kind)) return value;
  throw new SkeinError('data-damaged', 'a container session was asked for in an unknown form');
}

export function encodeFailure(error: SkeinError): Uint8Array {
  return encode([error.code, error.message, error.retryable]);
}

export function decodeFailure(payload: Uint8Array): SkeinError {
  const [code, message, retryable] = decode(payload) as unknown[];
  return toSkeinError(String(code), String(message), retryable === true);
}

export function encodeExit(exit: ExecExit): Uint8Array {
  return encode(exit);
}

export function decodeExit(payload: Uint8Array): ExecExit {
  const exit = decode(payload) as Partial<Record<'kind' | 'code' | 'message', unknown>>;
  if (exit.kind === 'exited') return { kind: 'exited', code: Number(exit.code) };
  return { kind: 'failed', message: String(exit.message) };
}
