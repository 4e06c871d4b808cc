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
/** As many as Unbound has ports. */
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

/** TCP comes last: the agent takes a connection to the last route as the sign of readiness. */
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

/** Undefined if the server is silent, or the query is not for it. */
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
    // Until its reload, Unbound has the routes of the former configuration.
    const zone = zoneAtServer(questions[0]?.name.toLowerCase() ?? '');
    if (zone === undefined) return undefined;
    const signal = AbortSignal.timeout(DEADLINE_MS);
    reply = await route.inOrder
      .ask((server) => exchange(query, server, signal))
      .catch(() =>
        // A closed port or a missing route sends Unbound to the next server at once.
        signal.aborted
          ? undefined
          : packet.encode({ id, questions, type: 'response', flags: SERVFAIL }),
      );
    // A public name may point into a stub domain, whose servers Unbound then has to ask.
    return reply && zone !== '.' ? flatten(reply, zoneAtServer) : reply;
  } catch {
    // Unbound may understand a reply that the decoder does not.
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
