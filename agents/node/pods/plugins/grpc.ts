/**
 * The gRPC client for Unix sockets. Load it with `import()`: a node with Docker rarely needs it.
 * Every node with containerd does, so it is not the client of the Connect library, which loads
 * Node's `fetch` and takes several times the CPU for a call.
 */

import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import {
  create,
  type DescMessage,
  type DescMethod,
  type DescMethodBiDiStreaming,
  type DescMethodServerStreaming,
  type DescMethodUnary,
  type DescService,
  fromBinary,
  type Message,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from '@bufbuild/protobuf';
import { messageOf } from '../../../../src/lib/errors.ts';
import { type CallOptions, GrpcCall, transportError } from './grpc-call.ts';
import { Code, GrpcError } from './grpc-error.ts';

/** The methods of a service. Calls and streams fail with a GrpcError. */
export type GrpcClient<S extends DescService> = {
  readonly [Name in keyof S['method']]: S['method'][Name] extends DescMethodUnary<infer I, infer O>
    ? Method<MessageInitShape<I>, Promise<MessageShape<O>>>
    : S['method'][Name] extends DescMethodServerStreaming<infer I, infer O>
      ? Method<MessageInitShape<I>, AsyncIterable<MessageShape<O>>>
      : S['method'][Name] extends DescMethodBiDiStreaming<infer I, infer O>
        ? Method<AsyncIterable<MessageInitShape<I>>, AsyncIterable<MessageShape<O>>>
        : never;
};

type Method<Input, Result> = (request: Input, options?: CallOptions) => Result;

export type GrpcChannel = {
  client<S extends DescService>(service: S): GrpcClient<S>;
  /** Ends the connection and fails its open calls. */
  readonly close: () => void;
};

type Request = MessageInitShape<DescMessage>;
type Input = Request | AsyncIterable<Request>;
type Connection = { readonly session: ClientHttp2Session; calls: number };

/** The default of gRPC's libraries. */
export const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
/** Node fails every call of a connection whose stream ids have reached 2^31, but keeps it open. */
const STREAM_ID_MAX = 2 ** 30;
/** The authority that Go's clients send over Unix sockets. */
const BASE_URL = 'http://localhost';

/**
 * A channel to the server at `socketPath`. It connects at the first call, and again after a loss.
 * Without an open call it does not keep the process alive.
 */
export function dialGrpc(socketPath: string, messageBytesMax = MESSAGE_BYTES_MAX): GrpcChannel {
  return new Channel(socketPath, messageBytesMax);
}

class Channel implements GrpcChannel {
  readonly #socketPath: string;
  readonly #messageBytesMax: number;
  /** The last takes new calls. The others have had a GOAWAY, and finish the calls that they have. */
  #connections: Connection[] = [];

  constructor(socketPath: string, messageBytesMax: number) {
    this.#socketPath = socketPath;
    this.#messageBytesMax = messageBytesMax;
  }

  client<S extends DescService>(service: S): GrpcClient<S> {
    const methods = service.methods.map((method) => [
      method.localName,
      (request: Input, options: CallOptions = {}) =>
        method.methodKind === 'unary'
          ? this.#unary(method, request, options)
          : messagesOf(method, this.#start(method, request, options)),
    ]);
    return Object.fromEntries(methods);
  }

  readonly close = (): void => {
    for (const { session } of this.#connections.splice(0)) session.destroy();
  };

  async #unary(method: DescMethod, request: Input, options: CallOptions): Promise<Message> {
    const call = this.#start(method, request, options);
    const response = await call.next();
    if (response !== undefined && (await call.next()) === undefined) {
      return decode(method, response);
    }
    call.cancel();
    throw new GrpcError(Code.Unimplemented, 'protocol error: not exactly one response message');
  }

  #start(method: DescMethod, request: Input, options: CallOptions): GrpcCall {
    try {
      const only = Symbol.asyncIterator in request ? undefined : encode(method, request);
      const path = `/${method.parent.typeName}/${method.name}`;
      const connection = this.#connection();
      const { session } = connection;
      const call = new GrpcCall(
        session,
        { ...options, path, messageBytesMax: this.#messageBytesMax },
        () => --connection.calls === 0 && session.unref(),
      );
      if (connection.calls++ === 0) session.ref();
      if (only) call.endRequests(only);
      else void sendAll(method, call, request as AsyncIterable<Request>);
      return call;
    } catch (error) {
      throw transportError(error);
    }
  }

  #connection(): Connection {
    const last = this.#connections.at(-1);
    if (last && !last.session.closed && !last.session.destroyed) {
      if ((last.session.state.nextStreamID ?? 0) < STREAM_ID_MAX) return last;
      last.session.close(); // Its open calls go on.
    }
    const createConnection = () => connect({ path: this.#socketPath });
    const connection = { session: connectHttp2(BASE_URL, { createConnection }), calls: 0 };
    // Each open call gets the error too.
    connection.session.on('error', () => {});
    this.#connections = this.#connections.filter(({ session }) => !session.destroyed);
    this.#connections.push(connection);
    return connection;
  }
}

/** Never rejects: a failure of `requests` cancels the call. */
async function sendAll(
  method: DescMethod,
  call: GrpcCall,
  requests: AsyncIterable<Request>,
): Promise<void> {
  try {
    for await (const request of requests) if (!(await call.send(encode(method, request)))) return;
    call.endRequests();
  } catch (error) {
    call.cancel(error);
  }
}

async function* messagesOf(method: DescMethod, call: GrpcCall): AsyncIterable<Message> {
  try {
    for (let bytes = await call.next(); bytes; bytes = await call.next()) {
      yield decode(method, bytes);
    }
  } finally {
    call.cancel();
  }
}

function encode({ input }: DescMethod, request: Request): Uint8Array {
  return toBinary(input, create(input, request));
}

function decode(method: DescMethod, bytes: Buffer): Message {
  try {
    return fromBinary(method.output, bytes);
  } catch (cause) {
    throw new GrpcError(Code.Internal, `parse binary: ${messageOf(cause)}`, { cause });
  }
}
