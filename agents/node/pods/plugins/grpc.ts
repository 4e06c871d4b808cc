/** gRPC over Unix sockets. Load it with `import()`: most nodes never need it. */

import { createServer, type Http2Server } from 'node:http2';
import { connect } from 'node:net';
import type { DescService } from '@bufbuild/protobuf';
import {
  type Client,
  Code,
  ConnectError,
  type ConnectRouter,
  createClient,
} from '@connectrpc/connect';
import {
  connectNodeAdapter,
  createGrpcTransport,
  Http2SessionManager,
} from '@connectrpc/connect-node';
import { messageOf } from '../../../../src/lib/errors.ts';

export type GrpcChannel = {
  /** Calls take `{ signal, timeoutMs }` and reject with a ConnectError; a stream is an AsyncIterable. */
  client<S extends DescService>(service: S): Client<S>;
  /** Ends the connection and fails its open calls. */
  close(): void;
};

/** The authority that Go's clients send over Unix sockets. */
const BASE_URL = 'http://localhost';
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

/** A channel to the server at `socketPath`. It connects at the first call, and again after a loss. */
export function dialGrpc(socketPath: string, messageBytesMax = MESSAGE_BYTES_MAX): GrpcChannel {
  const sessionManager = new Http2SessionManager(
    BASE_URL,
    {},
    { createConnection: () => connect({ path: socketPath }) },
  );
  const transport = createGrpcTransport({
    baseUrl: BASE_URL,
    sessionManager,
    acceptCompression: [],
    readMaxBytes: messageBytesMax,
  });
  return {
    client: (service) => createClient(service, transport),
    close: () => sessionManager.abort(),
  };
}

/** A server that does not listen yet. */
export function createGrpcServer(routes: (router: ConnectRouter) => void): Http2Server {
  return createServer(
    connectNodeAdapter({
      routes,
      connect: false,
      grpcWeb: false,
      acceptCompression: [],
      readMaxBytes: MESSAGE_BYTES_MAX,
    }),
  );
}

/**
 * The message of any error. A gRPC status is formatted as Go prints it, since users search for that
 * text.
 */
export function grpcMessageOf(error: unknown): string {
  if (!(error instanceof ConnectError)) return messageOf(error);
  return `rpc error: code = ${Code[error.code]} desc = ${error.rawMessage}`;
}
