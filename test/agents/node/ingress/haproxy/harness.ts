/** A real HAProxy and backends on loopback, in namespaces that end with the test file. */

import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Test } from 'tap';
import type { Certificate } from '../../../../../agents/common/routing/model.ts';
import { Daemon } from '../../../../../agents/node/common/daemon.ts';
import { Haproxy } from '../../../../../agents/node/ingress/haproxy/haproxy.ts';
import { createAuthority, issueServing, type KeyPair } from '../../../../../src/api/auth/pki.ts';
import { type Clock, systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { LOOPBACK } from './models.ts';

export type TestProxy = {
  readonly proxy: Haproxy;
  readonly daemon: Daemon;
  readonly accessLog: string;
  /** The proxy as a new process of Skein has it. */
  successor(): Haproxy;
  /** The reloads since HAProxy started. */
  reloads(): Promise<number>;
};

export const AUTHORITY = await createAuthority({ commonName: 'haproxy-tests' });

/** HAProxy starts at the first sync, and is removed when `t` ends. */
export async function createProxy(t: Test, clock: Clock = systemClock): Promise<TestProxy> {
  const directory = await mkdtemp(join(tmpdir(), 'haproxy-'));
  const daemon = new Daemon('haproxy', directory);
  const accessLog = join(directory, 'logs', 'access.log');
  const successor = () => new Haproxy({ daemon, clock, log: silentLogger }, { accessLog });
  const proxy = successor();
  t.teardown(async () => {
    await proxy.remove();
    await rm(directory, { recursive: true });
  });
  const reloads = async () =>
    Number(/^skein_ingress_reloads_total (\d+)/m.exec(await proxy.metrics())?.[1]);
  return { proxy, daemon, accessLog, successor, reloads };
}

/** Listens on loopback until `t` ends, and resolves with the port. */
export async function listen(t: Test, server: Server, port = 0): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.on('error', () => {}).once('close', () => sockets.delete(socket));
  });
  await once(server.listen(port, LOOPBACK), 'listening');
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** A handler for HTTP/1.1 and HTTP/2 that answers with an `Echo`, and adds whole requests to `seen`. */
export function echoAs(backend: string, seen: string[] = []) {
  return async (from: unknown, to: unknown): Promise<void> => {
    const [request, response] = [from as IncomingMessage, to as ServerResponse];
    const { method, url = '', headers, httpVersion: version } = request;
    const body = await buffer(request).catch(() => undefined);
    if (body === undefined) return;
    seen.push(url);
    const { servername: serverName } = request.socket as { servername?: string };
    const bodyBytes = body.length;
    response.end(JSON.stringify({ backend, method, url, version, headers, bodyBytes, serverName }));
  };
}

/** Starts an HTTP/1.1 backend that answers with an `Echo`, and resolves with its port. */
export const startEcho = (t: Test, backend: string, seen?: string[]): Promise<number> =>
  listen(t, createServer({ maxHeaderSize: 2 ** 17 }, echoAs(backend, seen)));

/** A key pair of AUTHORITY for these DNS names; the first is its common name. */
export const keyPairFor = (...names: [string, ...string[]]): Promise<KeyPair> =>
  issueServing(AUTHORITY, { nodeName: names[0], addresses: names });

/** The model's form of a key pair, from the Secret `shop/<first name>`. */
export function certificateOf({ certificatePem, keyPem }: KeyPair, names: string[]): Certificate {
  const pem = `${certificatePem.trim()}\n${keyPem.trim()}\n`;
  return { id: hash('sha256', pem), pem, names, secret: `shop/${names[0]}` };
}

export const certificateFor = async (...names: [string, ...string[]]): Promise<Certificate> =>
  certificateOf(await keyPairFor(...names), names);
