/** The server side of the plugins that tests play. */

import { once } from 'node:events';
import { chmod, rm } from 'node:fs/promises';
import type { ServerHttp2Session } from 'node:http2';
import type { ConnectRouter } from '@connectrpc/connect';
import { createGrpcServer } from '../../agents/node/pods/plugins/grpc-server.ts';

export type GrpcServer = {
  /** Ends all connections and removes the socket. */
  close(): Promise<void>;
};

/** Serves at `socketPath`, with mode 0600, replacing a stale socket. Rejects with system errors. */
export async function serveGrpc(
  socketPath: string,
  routes: (router: ConnectRouter) => void,
): Promise<GrpcServer> {
  const server = createGrpcServer(routes);
  const sessions = new Set<ServerHttp2Session>();
  server.on('session', (session) => {
    sessions.add(session);
    session.once('close', () => sessions.delete(session));
  });
  await rm(socketPath, { force: true });
  await once(server.listen({ path: socketPath }), 'listening');
  await chmod(socketPath, 0o600);
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        for (const session of sessions) session.destroy();
      }),
  };
}
