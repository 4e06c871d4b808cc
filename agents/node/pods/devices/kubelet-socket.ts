/** `kubelet.sock`, where device plugins register: a bare socket, so that idle nodes load no gRPC. */

import { once } from 'node:events';
import { chmod, mkdir, readdir, rm } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { addAbortSignal } from 'node:stream';

/**
 * Listens in `directory` until the signal fires, and passes each connection on unread. Rejects if
 * another kubelet listens there, and with system errors.
 */
export async function listenForPlugins(
  directory: string,
  accept: (socket: Socket) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const path = join(directory, 'kubelet.sock');
  await mkdir(directory, { recursive: true, mode: 0o750 });
  if (await isListening(path)) throw new Error(`another kubelet listens on ${path}`);
  // Delete all sockets. A plugin registers again when its own socket disappears or a new
  // kubelet.sock appears.
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (entry.isSocket()) await rm(join(directory, entry.name), { force: true });
  }
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    const end = () => socket.destroy();
    accept(addAbortSignal(signal, socket).on('error', end)).catch(end);
  });
  await once(server.listen({ path, signal }).unref(), 'listening', { signal });
  // A failed accept (EMFILE) must not end the process; the plugin tries again.
  server.on('error', () => {});
  await chmod(path, 0o600);
}

async function isListening(path: string): Promise<boolean> {
  const socket = connect({ path });
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
