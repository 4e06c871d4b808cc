/** Tells whether a host is reachable, whether or not a process listens there. */

import { connect } from 'node:net';

const DEADLINE_MS = 2000;

/** Resolves with true if a TCP connection is accepted or refused within 2 s. Never rejects. */
export function kernelAnswers(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: DEADLINE_MS }).unref();
    const end = (answered: boolean): void => {
      socket.destroy();
      resolve(answered);
    };
    socket.once('connect', () => end(true));
    // Wait one more turn: after a stall of the event loop, timers run before an answer that arrived
    // long ago is read.
    socket.once('timeout', () => setImmediate(end, false));
    socket.on('error', (error: NodeJS.ErrnoException) => end(error.code === 'ECONNREFUSED'));
  });
}
