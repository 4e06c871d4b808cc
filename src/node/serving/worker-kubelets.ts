/**
 * Serves the kubelet API for the workers that are connected to this replica. A worker forwards the
 * connections to its kubelet port here, so it needs no certificate, sees no client's token, and
 * makes no access decisions.
 */

import type { Duplex } from 'node:stream';
import type { Listener, ListenerOptions } from '../../api/http/listener.ts';
import { createKubeletServer, type KubeletComponents } from '../../api/kubelet/server.ts';
import type { ClusterFile } from '../../data-directory/data-dir.ts';
import type { ClusterKeys } from '../../encryption/key-set.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import { addressesOfMember } from '../../membership/cluster-addresses.ts';
import type { WorkerRecord } from '../../membership/worker-records.ts';
import { isRenewalDue } from './certificate-renewal.ts';
import { servingCertificate } from './certificates.ts';

export type WorkerKubeletsComponents = Omit<KubeletComponents, 'nodeName'> & {
  readonly cluster: ClusterFile;
  readonly keyring: Pick<Keyring, 'keys' | 'authorityPems'>;
  /** The CAs of authenticating proxies. Default none. */
  readonly proxyPems?: readonly string[];
};

type Served = {
  readonly keys: ClusterKeys;
  readonly madeAtMs: number;
  readonly server: Promise<Listener>;
};

export class WorkerKubelets {
  readonly #components: WorkerKubeletsComponents;
  /**
   * Each worker's server is created at its first connection. A worker with a new address has a new
   * record, and so gets a new server and certificate.
   */
  readonly #servers = new WeakMap<WorkerRecord, Served>();
  readonly #connections = new Set<Duplex>();

  constructor(components: WorkerKubeletsComponents) {
    this.#components = components;
  }

  /**
   * Serves a connection that was made to the kubelet port of `worker`. Rejects if no certificate
   * can be issued.
   */
  async accept(worker: WorkerRecord, connection: Duplex): Promise<void> {
    this.#connections.add(connection);
    connection.on('error', () => {}).once('close', () => this.#connections.delete(connection));
    const server = await this.#serverOf(worker);
    if (!connection.destroyed) server.accept(connection);
  }

  /** Ends all connections, with their streams. */
  disconnect(): void {
    for (const connection of this.#connections) connection.destroy();
  }

  #serverOf(worker: WorkerRecord): Promise<Listener> {
    const { keyring, clock } = this.#components;
    const known = this.#servers.get(worker);
    const [keys, nowMs] = [keyring.keys, clock.nowMs()];
    if (known?.keys === keys && !isRenewalDue(known.madeAtMs, nowMs)) return known.server;
    // No health checks: this replica's checks say nothing about the worker, and a connection that
    // came through the worker already shows that it is alive.
    const components = { ...this.#components, nodeName: worker.node, health: [] };
    const server = this.#issue(worker).then((tls) =>
      createKubeletServer(components, { port: 0, tls }),
    );
    this.#servers.set(worker, { keys, madeAtMs: nowMs, server });
    server.catch(() => this.#servers.delete(worker));
    return server;
  }

  async #issue(worker: WorkerRecord): Promise<ListenerOptions['tls']> {
    const { cluster, keyring, clock, proxyPems = [] } = this.#components;
    const { keys, authorityPems } = keyring;
    const file = { ...cluster, ...keys, node: worker.node };
    return {
      ...(await servingCertificate(file, addressesOfMember(worker).addresses, clock)),
      authorityPems: [...authorityPems, ...proxyPems],
    };
  }
}
