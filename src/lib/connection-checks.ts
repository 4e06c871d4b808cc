/**
 * Node's HTTP servers check for slow clients with an interval timer that runs from the `listening`
 * event on, even without any connection. Each call of Node's own listener for that event restarts
 * the timer with the server's current `connectionsCheckingInterval`.
 */

import type { Server, Socket } from 'node:net';
import { TIMEOUT_MS_MAX } from './clock.ts';

/**
 * Suspends the check of a new HTTP or HTTPS server while it has no connection. Call it before
 * adding listeners for `listening`.
 */
export function checkOnlyWhileConnected(server: Server): void {
  const checked = server as Server & { connectionsCheckingInterval: number };
  const intervalMs = checked.connectionsCheckingInterval;
  const starts = server.listeners('listening');
  const checkEvery = (ms: number): void => {
    checked.connectionsCheckingInterval = ms;
    if (server.listening) for (const start of starts) start.call(server);
  };
  let connections = 0;
  checkEvery(TIMEOUT_MS_MAX);
  server.on('connection', (socket: Socket) => {
    if (connections++ === 0) checkEvery(intervalMs);
    socket.once('close', () => {
      if (--connections === 0) checkEvery(TIMEOUT_MS_MAX);
    });
  });
}
