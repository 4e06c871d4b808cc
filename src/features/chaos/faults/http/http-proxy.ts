/** The HTTP proxy's process. It announces a port for each of the pod's addresses. */

import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { systemClock } from '../../../../lib/clock.ts';
import { familyOf, type IpFamily } from '../../../../lib/ip.ts';
import { becomeProxy } from '../proxy/proxy-process.ts';
import { LOOPBACK } from '../proxy/slots.ts';
import { Connection } from './connection.ts';
import type { HttpCounter } from './http-fault.ts';
import type { HttpProxyConfig } from './http-plan.ts';
import { Link } from './link.ts';
import { BodyChanger } from './new-body.ts';
import { acceptTransparently, connectAs, open } from './transparent.ts';

const CONNECTIONS_MAX = 2000;
/**
 * Detects clients that have vanished. The application's own keep-alive probes now reach only the
 * proxy.
 */
const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 30_000 };

const { config, count, announce } = await becomeProxy<HttpProxyConfig, HttpCounter>({
  kind: 'HTTPChaos',
  capabilities: ['CAP_NET_RAW', 'CAP_NET_BIND_SERVICE'],
});
const { fault } = config;
const bodies = new BodyChanger(fault);
const connections = new Set<Connection>();
const servers = await Promise.all(config.ips.map(familyOf).map(listen));
process.once('SIGTERM', finish);
announce(servers.map((server) => (server.address() as AddressInfo).port));

async function listen(family: IpFamily) {
  const server = createServer({ allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE }, accept);
  await once(server.listen(0, LOOPBACK[family], CONNECTIONS_MAX), 'listening');
  acceptTransparently(server, family);
  return server;
}

function accept(socket: Socket): void {
  const client = new Link(socket);
  const { remoteAddress, localAddress, localPort } = socket;
  const isRedirected = localPort === fault.port && remoteAddress && localAddress;
  if (!isRedirected || !makeRoom()) return void client.reset();
  const isIncoming = config.ips.includes(localAddress);
  const connect = async () =>
    new Link(
      await (isIncoming
        ? connectAs(remoteAddress, localAddress, localPort)
        : open({ host: localAddress, port: localPort })),
    );
  const connection = new Connection(client, { fault, bodies, clock: systemClock, count, connect });
  connections.add(connection);
  socket.once('close', () => connections.delete(connection));
  void connection.serve();
}

/**
 * Returns whether another connection fits. At the limit, resets a connection whose client has given
 * up: under a long delay, such clients would otherwise take every place.
 */
function makeRoom(): boolean {
  if (connections.size < CONNECTIONS_MAX) return true;
  const abandoned = connections.values().find(({ isAbandoned }) => isAbandoned);
  abandoned?.reset();
  return abandoned !== undefined && connections.delete(abandoned);
}

/**
 * Lets the open connections finish, then exits. If that takes too long, the lease kills the
 * process.
 */
async function finish(): Promise<void> {
  for (const connection of connections) connection.finish();
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  process.exit(0);
}
