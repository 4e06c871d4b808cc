/** TCP connections from the node to its pods. */

import { connect, type Socket } from 'node:net';
import type { ByteDuplex } from '../../../../src/contracts/container-streams.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import { tcpSocketIn } from '../../../../src/lib/linux/network-namespace.ts';
import type { Dialer } from '../ports.ts';

/** Dials from the node's network namespace or from a pod's. */
export const tcpDialer: Dialer = {
  connect: (host, port, signal) =>
    dial(() => connect({ host, port, allowHalfOpen: true }), { host, port }, signal),
  connectInside: (path, { host, port }, signal) =>
    dial(
      () => tcpSocketIn(path, host === '::1' ? 6 : 4).connect({ host, port }),
      { host, port },
      signal,
    ),
};

function dial(
  open: () => Socket,
  { host, port }: { readonly host: string; readonly port: number },
  signal: AbortSignal,
): Promise<ByteDuplex> {
  return new Promise((resolve, reject) => {
    const socket = open();
    const onAbort = () => {
      socket.destroy();
      reject(new SkeinError('aborted', `dial tcp ${joinHostPort(host, port)}: i/o timeout`));
    };
    if (signal.aborted) return onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    socket.once('error', (error) => {
      signal.removeEventListener('abort', onAbort);
      reject(new SkeinError('network-failed', dialText(host, port, error), { cause: error }));
    });
    socket.once('connect', () => {
      signal.removeEventListener('abort', onAbort);
      socket.removeAllListeners('error');
      resolve(duplex(socket, signal));
    });
  });
}

function duplex(socket: Socket, signal: AbortSignal): ByteDuplex {
  const onAbort = () => socket.destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  socket.once('close', () => signal.removeEventListener('abort', onAbort));
  // Errors need no handling here: reading `input` throws, and a pending write rejects.
  socket.on('error', () => {});
  return {
    write: (data) =>
      new Promise((resolve, reject) => {
        socket.write(data, (error) => (error ? reject(error) : resolve()));
      }),
    closeWrite: () => void socket.end(),
    input: bytes(socket),
    abort: () => void socket.destroy(),
  };
}

async function* bytes(socket: Socket): AsyncGenerator<Uint8Array> {
  try {
    for await (const chunk of socket.iterator({ destroyOnReturn: false }))
      yield chunk as Uint8Array;
  } finally {
    // A server that has ended its half may still be reading.
    if (!socket.readableEnded) socket.destroy();
  }
}

function dialText(host: string, port: number, error: Error & { code?: string }): string {
  const dial = `dial tcp ${joinHostPort(host, port)}`;
  switch (error.code) {
    case 'ECONNREFUSED':
      return `${dial}: connect: connection refused`;
    case 'EHOSTUNREACH':
      return `${dial}: connect: no route to host`;
    case 'EADDRNOTAVAIL':
      return `${dial}: connect: cannot assign requested address`;
    case 'ENETUNREACH':
      return `${dial}: connect: network is unreachable`;
    default:
      return `${dial}: ${error.message}`;
  }
}
