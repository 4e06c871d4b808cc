/**
 * A session's connections to receivers. QEMU waits forever for a broken connection, which is what
 * fences a replaced primary. Each connection goes through a relay (socat). Once the committed
 * status has ended a link, its connections are redirected to a sink, an NBD server that discards
 * writes, so that the waiting writes complete.
 */

import { existsSync } from 'node:fs';
import { rename, rm, symlink } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Daemon } from '../../../../agents/node/common/daemon.ts';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import {
  type Connection,
  type ExportUse,
  exportName,
  nbdExport,
  nbdServer,
  SIZE_BYTES_MAX,
} from './block-graph.ts';
import { AS_USER, Saved, type VolumePaths } from './run-files.ts';
import type { Peer } from './steps.ts';
import { daemonOf, StorageDaemon, untilListening } from './storage-daemon.ts';

type Relayed = Connection &
  Peer & {
    /** The block node that uses the connection. */
    readonly owner: string;
    /** A relay that exits counts as a broken link only in the phase `open`. */
    readonly phase: 'starting' | 'open' | 'closing' | 'released';
  };

/**
 * Arguments: the directory of sockets, the connection's name, the receiver's address. The relay
 * connects to the receiver only once, because delayed requests of a first connection could be
 * reordered with the requests of a second. After that connection breaks, the relay accepts QEMU's
 * next attempt and holds it until a sink exists. If the attempt failed, QEMU would back off for up
 * to 16 s.
 */
const RELAY_SCRIPT = `
cd "$1" || exit
socat -b 262144 -t 0 UNIX-LISTEN:$2,unlink-close=0 "TCP:$3,nodelay"
: > $2.broken
exec socat UNIX-LISTEN:$2,unlink-early,unlink-close=0 UNIX-CONNECT:$2.sink,forever,interval=0.1`;

export class Links {
  readonly #paths: VolumePaths;
  readonly #directory: string;
  readonly #saved: Saved<{ readonly connections: readonly Relayed[] }>;
  /**
   * Needed because the link monitor may release a link while a step opens or closes connections.
   */
  readonly #mutex = new KeyedMutex();

  /** @param directory the session's run directory. */
  constructor(paths: VolumePaths, directory: string) {
    this.#paths = paths;
    this.#directory = directory;
    this.#saved = new Saved(join(directory, 'links.json'), { connections: [] });
  }

  /** The links with a connection that writes may wait for. */
  peers(): readonly Peer[] {
    const awaited = this.#all().filter((one) => !this.#isReleased(one));
    return [...new Map(awaited.map(({ link, receiver }) => [link, { link, receiver }])).values()];
  }

  /** All links with a connection, also released ones. */
  numbers(): ReadonlySet<number> {
    return new Set(this.#all().map(({ link }) => link));
  }

  isEstablished(link: number): boolean {
    return this.#all().some((one) => one.link === link && one.phase === 'open');
  }

  isBroken(link: number): boolean {
    return this.#all().some(
      (one) =>
        one.link === link &&
        one.phase === 'open' &&
        (existsSync(this.#socket(one, '.broken')) || !this.#relay(one).isAlive()),
    );
  }

  /**
   * Starts a relay to `peer` for the block node `owner`. That name must not have been used before.
   */
  open(peer: Peer, owner: string, use: ExportUse): Promise<Connection> {
    const { address, port, sizeBytes } = peer.receiver;
    const name = `${owner}-${peer.link}`;
    const added = { ...peer, name, owner, exportName: exportName(use, sizeBytes) };
    const target = `${isIP(address) === 6 ? `[${address}]` : address}:${port}`;
    return this.#locked(async () => {
      if (!isIP(address) || address.includes('%')) throw new Error(`${address} is no IP address`);
      this.#saved.update({ connections: [...this.#all(), { ...added, phase: 'starting' }] });
      const script = ['sh', '-c', RELAY_SCRIPT, 'sh', join(this.#directory, 'sockets'), name];
      const args = [...AS_USER, ...script, target];
      const relay = this.#relay(added);
      await relay.ensure({ program: 'setpriv', package: 'util-linux', args, once: true });
      await untilListening(relay, this.#socket(added));
      return added;
    });
  }

  /** The block node `owner` has made its connections. */
  established(owner: string): void {
    this.#setPhase((one) => one.owner === owner && one.phase === 'starting', 'open');
  }

  /**
   * Redirects the link to a sink, so that its writes are acknowledged and discarded from now on.
   * Call it only if `mayRelease` in decide.ts returns true.
   */
  release(link: number): Promise<void> {
    return this.#locked(async () => {
      const awaited = this.#all().filter((one) => one.link === link && !this.#isReleased(one));
      await Promise.all(awaited.map((one) => this.#leadToSink(one)));
    });
  }

  /** Announces that QEMU is about to close the connections of all block nodes but `kept`. */
  expectClose(kept: string): void {
    this.#setPhase(({ owner, phase }) => owner !== kept && phase === 'open', 'closing');
  }

  /** Ends the relays and sinks of all block nodes but `kept`. */
  close(kept?: string): Promise<void> {
    return this.#locked(async () => {
      for (const one of this.#all().filter(({ owner }) => owner !== kept)) {
        await Promise.all([this.#relay(one).kill(), this.#sink(one).kill()]);
        for (const suffix of ['', '.broken', '.sink', '-sink.qmp']) {
          await rm(this.#socket(one, suffix), { force: true });
        }
        this.#saved.update({ connections: this.#all().filter(({ name }) => name !== one.name) });
      }
    });
  }

  async #leadToSink(connection: Relayed): Promise<void> {
    const { name, link } = connection;
    const sink = this.#sink(connection);
    if (!sink.isAlive()) {
      await sink.start([
        ['blockdev', { driver: 'null-co', 'node-name': 'sink', size: SIZE_BYTES_MAX }],
        ...nbdServer(link, { type: 'unix', path: `/run/sockets/${name}.sink` }),
        ['export', nbdExport(connection.exportName, 'sink')],
      ]);
    }
    const redirect = async (): Promise<void> => {
      const next = this.#socket(connection, '.next');
      await rm(next, { force: true });
      await symlink(`${name}.sink`, next);
      await rename(next, this.#socket(connection));
    };
    await redirect();
    if (!existsSync(this.#socket(connection, '.broken'))) {
      await this.#relay(connection).kill();
      // Just before it was killed, the relay may have lost its connection and replaced the symlink
      // with its own socket. So redirect again.
      await redirect();
    }
    this.#setPhase((one) => one.name === name, 'released');
  }

  #isReleased(connection: Relayed): boolean {
    return connection.phase === 'released' && this.#sink(connection).isAlive();
  }

  #all(): readonly Relayed[] {
    return this.#saved.value.connections;
  }

  #setPhase(isChosen: (connection: Relayed) => boolean, phase: Relayed['phase']): void {
    const connections = this.#all().map((one) => (isChosen(one) ? { ...one, phase } : one));
    this.#saved.update({ connections });
  }

  #socket({ name }: Connection, suffix = ''): string {
    return join(this.#directory, 'sockets', name + suffix);
  }

  #relay({ name }: Connection): Daemon {
    return daemonOf(this.#paths, `${name}-relay`);
  }

  #sink({ name }: Connection): StorageDaemon {
    return new StorageDaemon(this.#paths, this.#directory, `${name}-sink`);
  }

  async #locked<T>(work: () => Promise<T>): Promise<T> {
    const end = await this.#mutex.take('');
    return work().finally(end);
  }
}
