/** The connection to containerd's CRI services, and the translation of its errors. */

import type { DescService } from '@bufbuild/protobuf';
import { abortError } from '../../../../../src/lib/async.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { ImageService, RuntimeService } from '../../plugins/generated/cri.generated.ts';
import { dialGrpc, type GrpcChannel, type GrpcClient } from '../../plugins/grpc.ts';
import { Code, hasStatus } from '../../plugins/grpc-error.ts';

/** The headers with which a call of containerd's own services reaches CRI's objects. */
export const CRI_NAMESPACE = { 'containerd-namespace': 'k8s.io' };

/** containerd's own limit for what it sends. */
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;

/** Connects at the first call, and again after a loss. */
export class Cri {
  readonly socketPath: string;
  readonly runtime: GrpcClient<typeof RuntimeService>;
  readonly images: GrpcClient<typeof ImageService>;
  readonly #channel: GrpcChannel;

  constructor(socketPath: string) {
    this.socketPath = socketPath;
    this.#channel = dialGrpc(socketPath, MESSAGE_BYTES_MAX);
    this.runtime = this.#channel.client(RuntimeService);
    this.images = this.#channel.client(ImageService);
  }

  /** A client of one of containerd's own services, on the same connection. */
  client<S extends DescService>(service: S): GrpcClient<S> {
    return this.#channel.client(service);
  }

  /** Fails the open calls. An idle connection does not keep the process alive. */
  close(): void {
    this.#channel.close();
  }
}

export type Work<T> = (options: { readonly signal: AbortSignal }) => Promise<T>;

/** Runs calls to containerd. Rejects with runtime-failed, whose message begins with `what`, or with aborted. */
export async function call<T>(what: string, signal: AbortSignal, work: Work<T>): Promise<T> {
  try {
    signal.throwIfAborted();
    return await work({ signal });
  } catch (error) {
    if (signal.aborted) throw abortError(signal);
    if (error instanceof SkeinError) throw error;
    const message = messageOf(error);
    const retryable = !hasStatus(error, Code.InvalidArgument) && !isNotFound(error);
    throw new SkeinError('runtime-failed', `${what}: ${message}`, { cause: error, retryable });
  }
}

/** Like `call`, but undefined if containerd does not have what the call names. */
export function callUnlessAbsent<T>(
  what: string,
  signal: AbortSignal,
  work: Work<T>,
): Promise<T | undefined> {
  return call(what, signal, (options) =>
    work(options).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      return undefined;
    }),
  );
}

/** True if containerd answers, but does not serve the call: its CRI plugin is off, or too old. */
export const isUnimplemented = (error: unknown): boolean => hasStatus(error, Code.Unimplemented);

const isNotFound = (error: unknown): boolean => hasStatus(error, Code.NotFound);
