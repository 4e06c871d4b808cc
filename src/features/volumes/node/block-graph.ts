/** The options of QEMU's block nodes and exports. README.md draws the graph. Pure. */

import type { DaemonOptions } from './storage-daemon.ts';

/** One connection of a link, through the relay that listens at `sockets/<name>`. */
export type Connection = {
  readonly name: string;
  readonly link: number;
  readonly exportName: string;
};

/**
 * The NBD exports under which a receiver offers its image. `catch-up` and `write-through`
 * acknowledge a write only when it is durable.
 */
export const EXPORT_USES = ['live', 'catch-up', 'write-through'] as const;
export type ExportUse = (typeof EXPORT_USES)[number];

/** The block node that the device writes to. A new graph is installed by replacing its child. */
export const TOP = 'top';
export const DIGESTS_EXPORT = 'digests';
/** The prefix of the export with a scrub's digests. The id of the scrub run follows it. */
export const SCRUB_EXPORT = 'scrub-';
/** No volume is larger. */
export const SIZE_BYTES_MAX = 2 ** 44;

/** How long NBD requests wait for a lost connection to return: 136 years, in effect forever. */
const RECONNECT_SECONDS = 2 ** 32 - 1;
const ENOSYS = 38;

/** The name includes the size: an export cannot be resized, so a grown copy gets new exports. */
export const exportName = (use: ExportUse, sizeBytes: number): string => `${use}-${sizeBytes}`;

/**
 * The block node for a file in the copy's directory. Locking is off because two block nodes have
 * the file open while a graph is replaced.
 */
export function fileNode(file: string, isDirect: boolean): object {
  const access = isDirect ? { cache: { direct: true }, aio: 'native' } : {};
  return { driver: 'file', filename: `/copy/${file}`, locking: 'off', ...access };
}

/** The first `size` bytes of `file`. */
export function sized(name: string, file: object, size: number): object {
  return { driver: 'raw', 'node-name': name, size, file };
}

export function topNode(child: string): object {
  return { driver: 'raw', 'node-name': TOP, file: child, discard: 'unmap' };
}

/**
 * The options that serve `top` at `mountpoint`. The FUSE export runs its thread's event loop while
 * it handles a request. A block job that ends inside that loop drains the graph. Since QEMU 8.1 the
 * drain waits for that same request, which deadlocks. So on QEMU 8 and later the export gets an I/O
 * thread of its own.
 */
export function fuseExport(mountpoint: string, qemuVersion: number): DaemonOptions {
  const access = { writable: true, 'allow-other': 'off' };
  const fuse = { type: 'fuse', id: 'fuse', 'node-name': TOP, mountpoint, ...access };
  if (qemuVersion < 8) return [['export', fuse]];
  return [
    ['object', { 'qom-type': 'iothread', id: 'io', 'poll-max-ns': 0 }],
    ['export', { ...fuse, iothread: 'io', 'fixed-iothread': true }],
  ];
}

/**
 * A block node without data, which is the child of `top` when a session starts. It answers every
 * form of fallocate(2) with ENOSYS, and with `refusesFlush` also the first flush. That makes the
 * kernel stop sending these requests (see loop-device.ts). QEMU's own flush, when it replaces this node,
 * succeeds.
 */
export function emptyNode(name: string, size: number, refusesFlush = false): object {
  const refuse = (iotype: string, once = false) => ({ event: 'none', iotype, errno: ENOSYS, once });
  const errors = [refuse('discard'), refuse('write-zeroes')];
  if (refusesFlush) errors.push(refuse('flush', true));
  const image = { driver: 'null-co', size, 'read-zeroes': true };
  return { driver: 'blkdebug', 'node-name': name, discard: 'unmap', image, 'inject-error': errors };
}

export function nbdNode({ name, link, exportName }: Connection): object {
  return {
    driver: 'nbd',
    server: { type: 'unix', path: `/run/sockets/${name}` },
    export: exportName,
    'tls-creds': `link-${link}`,
    'reconnect-delay': RECONNECT_SECONDS,
  };
}

/**
 * The block node that writes to all copies, and fails a write unless all of them succeed. Its
 * children are named `<name>-own` and `<name>-<link>`.
 */
export function quorumNode(
  name: string,
  own: { readonly file: object; readonly sizeBytes: number },
  connections: readonly Connection[],
): object {
  const peers = connections.map((one) =>
    sized(`${name}-${one.link}`, writeOnly(nbdNode(one)), own.sizeBytes),
  );
  return {
    driver: 'quorum',
    'node-name': name,
    'vote-threshold': 1 + peers.length,
    'read-pattern': 'fifo',
    children: [sized(`${name}-own`, own.file, own.sizeBytes), ...peers],
  };
}

/**
 * Makes all reads from `image` fail. The quorum driver retries a read that fails on the local disk
 * on its next child, and that child may be an out-of-date copy or a sink without data.
 */
function writeOnly(image: object): object {
  return { driver: 'blkdebug', image, 'inject-error': [{ event: 'none', iotype: 'read' }] };
}

/** QEMU's TLS credentials object for the pre-shared key in the directory `link-<link>`. */
export function credentials(link: number, endpoint: 'client' | 'server'): object {
  return { 'qom-type': 'tls-creds-psk', id: `link-${link}`, dir: `/run/link-${link}`, endpoint };
}

/** An NBD server at `addr` that admits only the other end of `link`. */
export function nbdServer(link: number, addr: object): DaemonOptions {
  return [
    ['object', credentials(link, 'server')],
    ['nbd-server', { addr, 'tls-creds': `link-${link}`, 'max-connections': 0 }],
  ];
}

export function nbdExport(name: string, node: string, more: object = {}): object {
  return { type: 'nbd', id: name, name, 'node-name': node, writable: true, ...more };
}
