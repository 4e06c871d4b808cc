/**
 * The port through which the API serves pods/log, exec, attach and port-forward of a container on
 * any node. The node's pod agent implements it with its runtime; for pods on other nodes it goes
 * through a mesh tunnel. Every stream has backpressure: the producer waits for the consumer.
 */

export type ContainerTarget = {
  readonly namespace: string;
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
};

/** The pod whose port is opened, and the side from which the port is reached. */
export type PortTarget = Omit<ContainerTarget, 'container'> & {
  /**
   * `localhost`: inside the pod's network namespace, as port-forward needs it. `address`: at the
   * pod's IP, like its other clients. Default, for nodes of earlier releases: the pod's IP, or
   * localhost for a pod with hostNetwork.
   */
  readonly at?: 'localhost' | 'address';
};

/** The query parameters of GET pods/log; times are RFC 3339. */
export type LogOptions = {
  readonly follow?: boolean;
  readonly previous?: boolean;
  readonly timestamps?: boolean;
  readonly tailLines?: number;
  readonly limitBytes?: number;
  readonly sinceSeconds?: number;
  readonly sinceTime?: string;
};

export type ExecOptions = {
  readonly command: readonly string[];
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly tty: boolean;
};

export type ExecOutput = { readonly channel: 'stdout' | 'stderr'; readonly data: Uint8Array };

export type ExecExit =
  | { readonly kind: 'exited'; readonly code: number }
  | { readonly kind: 'failed'; readonly message: string };

/** A running exec or attach session. */
export interface ExecSession {
  /** Resolves when the bytes were accepted (backpressure). */
  writeStdin(data: Uint8Array): Promise<void>;
  closeStdin(): void;
  resize(columns: number, rows: number): void;
  readonly output: AsyncIterable<ExecOutput>;
  readonly exit: Promise<ExecExit>;
  /** Aborts the session. */
  abort(): void;
}

export interface ContainerStreams {
  /**
   * Streams log bytes; rejects with code runtime-failed and a message for the user if there is no
   * log.
   */
  logs(
    target: ContainerTarget,
    options: LogOptions,
    signal: AbortSignal,
  ): Promise<AsyncIterable<Uint8Array>>;
  exec(target: ContainerTarget, options: ExecOptions, signal: AbortSignal): Promise<ExecSession>;
  attach(
    target: ContainerTarget,
    options: Omit<ExecOptions, 'command'>,
    signal: AbortSignal,
  ): Promise<ExecSession>;
  /** Opens a duplex byte stream to a TCP port of the pod. Rejects with upstream's error message. */
  portForward(target: PortTarget, port: number, signal: AbortSignal): Promise<ByteDuplex>;
}

/** A raw byte stream in both directions. */
export interface ByteDuplex {
  write(data: Uint8Array): Promise<void>;
  closeWrite(): void;
  readonly input: AsyncIterable<Uint8Array>;
  abort(): void;
}
