/** A gRPC server. Load it with `import()`: only a node with device plugins needs it. */

import { createServer, type Http2Server } from 'node:http2';
import type { ConnectRouter } from '@connectrpc/connect';
import { connectNodeAdapter } from '@connectrpc/connect-node';
import { MESSAGE_BYTES_MAX } from './grpc.ts';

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
