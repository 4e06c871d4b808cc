/** The options of QEMU's block nodes and exports. README.md draws the graph. Pure. */

import type { DaemonOptions } from './storage-daemon.ts';

/** One connection of a link, through the relay that listens at `sockets/<name>`. */
export type Connection = {
  readonly name: string;
  readonly link: number;
  readonly exportName: string;
};

/** A receiver's exports of its image. The last two answer a write only when it is durable. */
export const EXPORT_USES = ['live', 'catch-up', 'write-through'] as const;
export type ExportUse = (typeof EXPORT_USES)[number];

/** The node under the FUSE export, whose child is replaced. */
const TOP = 'top';
export const DIGESTS_EXPORT = 'digests';
/** Followed by the name of a run, it names the export with the digests for that scrub. */
export const SCRUB_EXPORT = 'scrub-';
/** No volume is larger. */
export const SIZE_BYTES_MAX = 2 ** 44;

/** Requests wait this long for a connection, which is for ever: 136 years. */
const RECONNECT_SECONDS = 2 ** 32 - 1;
const ENOSYS = 38;

/** An export's size is fixed, so a copy that has grown has new ones. */
export const exportName = (use: ExportUse, sizeBytes: number): string => `${use}-${sizeBytes}`;

/** A file in the copy's directory. Two nodes have it open while a graph is replaced. */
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
 * Serves `top` at `mountpoint`. The export runs its thread's event loop inside each request. A job
 * that ends there drains the graph, which since QEMU 8.1 waits for that very request, for ever.
 * So there the export gets a thread of its own.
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
 * The first child of `top`, without data. It answers every form of fallocate(2) with ENOSYS, and
 * with `refusesFlush` also the first flush. QEMU's own flush, when it replaces the node, succeeds.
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

/** Writes to all children and needs them all. Its children are `<name>-own` and `<name>-<link>`. */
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

/** A read that fails on the own disk goes to the next child, which may be out of date or a sink. */
function writeOnly(image: object): object {
  return { driver: 'blkdebug', image, 'inject-error': [{ event: 'none', iotype: 'read' }] };
}

/** The key in the directory `link-<link>`. */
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
