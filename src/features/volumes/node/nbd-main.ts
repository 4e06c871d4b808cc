/**
 * A program that configures a device of the kernel's NBD client. It is a process of its own because
 * the kernel may block these calls for as long as any NBD device is stalled.
 *
 *     nbd-main connect <backend> <socket> <export> flushes|writes-through <message file>
 *     nbd-main resize <backend> <index> <bytes>
 *     nbd-main release <backend> <index> <milliseconds to wait>
 *
 * `connect` writes the netlink message that disconnects the device to the message file.
 */

import { closeSync, constants, existsSync, openSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { type NbdConnection, NbdNetlink } from './nbd-netlink.ts';

/**
 * The indexes of the volumes' devices. People and scripts take /dev/nbd0 and its neighbours for
 * theirs, and disconnect or overwrite them without looking. The kernel makes a device on demand.
 */
const INDEXES = { first: 1000, last: 4095 };
/** The sector size that the volumes' file systems are made for. */
const BLOCK_BYTES = 4096;
/** The client's flags FIXED_NEWSTYLE and NO_ZEROES, and the option EXPORT_NAME (NBD's proto.md). */
const [CLIENT_FLAGS, EXPORT_NAME] = [3, 1];
/** The server's greeting, and then the export's size and flags. */
const HANDSHAKE_BYTES = 18 + 10;
/** Any value but 0 would do: see `resize`. */
const RESIZE_TIMEOUT_SECONDS = 120;
const RELEASE_POLL_MS = 50;

const [task, backend = '', ...args] = process.argv.slice(2);
try {
  if (task === 'connect') await connectDevice(new NbdNetlink(), args);
  else if (task === 'resize') resize(new NbdNetlink(), Number(args[0]), Number(args[1]));
  else if (task === 'release') await release(`/dev/nbd${args[0]}`, Number(args[1]));
  else throw new Error('there is no such task');
  // Exit at once. Ending the socket in an orderly way would end the kernel's connection too.
  process.exit(0);
} catch (error) {
  console.error((error as Error).message);
  process.exit(1);
}

async function connectDevice(kernel: NbdNetlink, args: readonly string[]): Promise<void> {
  const [path = '', exportName = '', mode, messageFile = ''] = args;
  const socket = await openExport(path, exportName);
  const { fd } = (socket as Socket & { readonly _handle: { readonly fd: number } })._handle;
  const sendsFlushes = mode !== 'writes-through';
  const index = connectFree(kernel, { fd, backend, blockBytes: BLOCK_BYTES, sendsFlushes });
  try {
    writeFileSync(messageFile, kernel.disconnectMessage(index));
    if (existsSync(`/sys/block/nbd${index}/backend`)) return;
    throw new Error('this kernel does not name the owners of NBD devices, as Linux 5.14 does');
  } catch (error) {
    kernel.disconnect(index);
    throw error;
  }
}

/** Returns the index of the device. */
function connectFree(kernel: NbdNetlink, connection: NbdConnection): number {
  for (let index = INDEXES.first; index <= INDEXES.last; index++) {
    // The kernel would refuse a connected device too, but it would log an error.
    if (existsSync(`/sys/block/nbd${index}/pid`)) continue;
    if (kernel.maybeConnect(index, connection)) return index;
  }
  throw new Error('all devices are in use');
}

/** Resolves with a connection on which the next bytes are NBD requests. */
function openExport(path: string, name: string): Promise<Socket> {
  const option = Buffer.alloc(20);
  option.writeUInt32BE(CLIENT_FLAGS, 0);
  option.write('IHAVEOPT', 4);
  option.writeUInt32BE(EXPORT_NAME, 12);
  option.writeUInt32BE(name.length, 16);
  return new Promise((resolve, reject) => {
    const socket = connect(path).on('error', reject);
    socket.on('end', () => reject(new Error(`the server refuses the export ${name}`)));
    socket.on('data', () => socket.bytesRead === HANDSHAKE_BYTES && resolve(socket));
    socket.write(Buffer.concat([option, Buffer.from(name)]));
  });
}

/**
 * To resize a device, the kernel waits for its requests in flight, and meanwhile holds the lock
 * that a disconnect needs. If the server died then, that wait would never end, and generic netlink
 * would hang on the whole machine. So requests have a timeout during the resize, and only then.
 */
function resize(kernel: NbdNetlink, index: number, sizeBytes: number): void {
  kernel.reconfigure(index, backend, { timeoutSeconds: RESIZE_TIMEOUT_SECONDS });
  try {
    kernel.reconfigure(index, backend, { sizeBytes });
  } finally {
    kernel.reconfigure(index, backend, { timeoutSeconds: 0 });
  }
}

/** Resolves once no file system has the device. The kernel refuses an exclusive open until then. */
async function release(device: string, waitMs: number): Promise<void> {
  for (let ms = 0; ms < waitMs; ms += RELEASE_POLL_MS) {
    try {
      return closeSync(openSync(device, constants.O_RDONLY | constants.O_EXCL));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EBUSY') throw error;
    }
    await delay(RELEASE_POLL_MS);
  }
  throw new Error('a process still uses the file system');
}
