/** Servers on loopback that stand in for the ports of a pod. */

import type { Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { Test } from 'tap';
import { ByteChannel } from '../../../src/api/streams/byte-channel.ts';
import type { ByteDuplex, ContainerStreams } from '../../../src/contracts/container-streams.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { fakeContainers } from '../streams/fake-container.ts';

/** Ports of the pod lead to ports of this machine. */
export function podOn(ports: ReadonlyMap<number, number>): ContainerStreams {
  return {
    ...fakeContainers(),
    async portForward(_target, port) {
      const local = ports.get(port);
      if (local === undefined) throw new SkeinError('network-failed', 'connection refused');
      return pipeTo(local);
    },
  };
}

function pipeTo(port: number): ByteDuplex {
  const socket = connect({ host: '127.0.0.1', port });
  const input = new ByteChannel();
  socket.on('data', (data) => {
    if (input.push(data)) return;
    socket.pause();
    void input.drained().then(() => socket.resume());
  });
  socket.on('end', () => input.end());
  socket.on('error', (error) => input.abort(error));
  socket.on('close', () => input.end());
  return {
    write: (data) =>
      new Promise((resolve, reject) => {
        socket.write(data, (error) => (error ? reject(error) : resolve()));
      }),
    closeWrite: () => socket.end(),
    input,
    abort: () => socket.destroy(),
  };
}

/** Listens on loopback until the test ends; resolves to the port. */
export function listen(t: Test, server: Server): Promise<number> {
  t.teardown(() => {
    server.closeAllConnections?.();
    server.close();
  });
  return new Promise((resolve) => {
    server.listen(0, '127.0.0.1', () => resolve((server.address() as AddressInfo).port));
  });
}
