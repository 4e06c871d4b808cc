/** TCP sockets as flows. */

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { withDeadline } from '../../../../../lib/async.ts';
import { type Flow, FRAME_BYTES_MAX, type Sockets } from './flow.ts';

/** A pod that vanishes sends no reset, and its connections would count against the limits for ever. */
const KEEPALIVE_MS = 60_000;
/** Allows for one lost SYN. */
const CONNECT_MS = 1500;
const OPTIONS = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: KEEPALIVE_MS,
};

export const TCP: Sockets = {
  async listen({ address, port }, { admits, accept }) {
    const server = createServer(OPTIONS, (socket) => {
      const [flow, client] = [socketFlow(socket), socket.remoteAddress];
      if (client !== undefined && admits(client)) accept(flow, client);
      else flow.abort();
    });
    await once(server.listen(port, address), 'listening');
    // A failed accept loses one connection, and the server goes on.
    server.on('error', () => {});
    return () => void server.close();
  },

  async dial({ address, port }, clock) {
    const socket = connect({ ...OPTIONS, host: address, port });
    const flow = socketFlow(socket);
    const deadline = { clock, deadlineMs: CONNECT_MS, what: 'connecting to a pod' };
    await withDeadline(() => once(socket, 'connect'), deadline).catch((error: unknown) => {
      socket.destroy();
      throw error;
    });
    return flow;
  },
};

function socketFlow(socket: Socket): Flow {
  const closed = new AbortController();
  // Errors reach the caller through reads and writes.
  socket.on('error', () => {}).on('close', () => closed.abort());
  const frames = framesOf(socket);
  const settled = (act: (done: (error?: Error | null) => void) => void) =>
    new Promise<void>((resolve, reject) => act((error) => (error ? reject(error) : resolve())));
  return {
    closed: closed.signal,
    read: async () => (await frames.next()).value,
    send: (bytes) => settled((done) => socket.write(bytes, done)),
    closeWrite: () => settled((done) => socket.end(done)),
    abort() {
      // libuv cannot reset a socket during its shutdown.
      if (socket.destroyed || socket.writableEnded) socket.destroy();
      else socket.resetAndDestroy();
    },
  };
}

async function* framesOf(socket: Socket): AsyncGenerator<Uint8Array, undefined> {
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    for (let at = 0; at < chunk.length; at += FRAME_BYTES_MAX)
      yield chunk.subarray(at, at + FRAME_BYTES_MAX);
  }
}
