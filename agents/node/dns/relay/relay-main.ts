/**
 * The relay's process. Each argument is a RelayedZone as JSON. It passes each query on once, by the
 * protocol it came with: retries, the choice of a route and the cache are Unbound's.
 */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import packet from 'dns-packet';
import { framed, messagesOf, overUdp } from '../../../../src/lib/dns-transport.ts';
import { zoneOf } from '../records.ts';
import type { Upstream } from '../unbound-config.ts';
import { flatten } from './flatten.ts';
import { ServersInOrder } from './in-order.ts';
import { type RelayedZone, type Route, routesOf } from './routes.ts';

type ServedRoute = Route & { readonly inOrder: ServersInOrder };
type Exchange = (query: Buffer, server: Upstream, signal: AbortSignal) => Promise<Buffer>;

const DEADLINE_MS = 5000;
/** The most queries in flight: as many as Unbound has outgoing ports (`outgoing-range`). */
const QUERIES_MAX = 512;
const SERVFAIL = 2;

const zones = process.argv.slice(2).map((text) => JSON.parse(text) as RelayedZone);
const allZones = new Set(zones.map(([zone]) => zone));
let pending = 0;

process.setgroups?.([]);
process.setgid?.('unbound');
process.setuid?.('unbound');
for (const route of routesOf(zones).values())
  await listen({ ...route, inOrder: new ServersInOrder(route.servers) });

/**
 * Listens on UDP first and on TCP last: the agent considers the relay ready once it can open a TCP
 * connection to the last route.
 */
async function listen(route: ServedRoute): Promise<void> {
  const { address, port } = route.listener;
  const udp = createSocket('udp4', async (query, from) => {
    const reply = await relay(query, route, overUdp);
    if (reply) udp.send(reply, from.port, from.address, () => {});
  });
  await once(udp.bind(port, address), 'listening');
  const tcp = createServer((client) => void serve(client, route).catch(() => client.destroy()));
  tcp.maxConnections = QUERIES_MAX;
  await once(tcp.listen(port, address), 'listening');
}

async function serve(client: Socket, route: ServedRoute): Promise<void> {
  client.on('error', () => {}).setTimeout(2 * DEADLINE_MS, () => client.destroy());
  for await (const query of messagesOf(client)) {
    void relay(query, route, overTcp).then((reply) => reply && client.write(framed(reply)));
  }
}

/**
 * Resolves with the reply. Undefined if the server is silent, or the query's name is not in a zone
 * of this route.
 */
async function relay(
  query: Buffer,
  route: ServedRoute,
  exchange: Exchange,
): Promise<Buffer | undefined> {
  const zoneAtServer = (name: string) => {
    const zone = zoneOf(name, allZones);
    return route.zones.has(zone) ? zone : undefined;
  };
  if (pending >= QUERIES_MAX) return undefined;
  pending++;
  let reply: Buffer | undefined;
  try {
    const { id, questions = [] } = packet.decode(query);
    // A query can arrive at the wrong route: until Unbound is reloaded, it uses the routes of the
    // previous configuration.
    const zone = zoneAtServer(questions[0]?.name.toLowerCase() ?? '');
    if (zone === undefined) return undefined;
    const signal = AbortSignal.timeout(DEADLINE_MS);
    reply = await route.inOrder
      .ask((server) => exchange(query, server, signal))
      .catch(() =>
        // After an immediate failure, such as a closed port or a missing route, answer SERVFAIL, so
        // that Unbound tries the next server at once.
        signal.aborted
          ? undefined
          : packet.encode({ id, questions, type: 'response', flags: SERVFAIL }),
      );
    // Replies for `.` are not flattened: a public name may point into a stub domain, whose servers
    // Unbound then has to ask.
    return reply && zone !== '.' ? flatten(reply, zoneAtServer) : reply;
  } catch {
    // The reply could not be flattened. Pass it on as it is: Unbound may understand a reply that
    // our decoder does not.
    return reply;
  } finally {
    pending--;
  }
}

async function overTcp(query: Buffer, { address, port }: Upstream, signal: AbortSignal) {
  const socket = connect({ host: address, port, signal });
  socket.write(framed(query));
  for await (const reply of messagesOf(socket)) return reply;
  throw new Error(`${address} closed the connection without a reply`);
}
