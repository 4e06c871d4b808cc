/** The DNS proxy's process. It announces a UDP and a TCP port for each name server, in that order. */

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, isIPv6, type Socket } from 'node:net';
import { type DnsServer, framed, messagesOf, overUdp } from '../../../../lib/dns-transport.ts';
import { familyOf } from '../../../../lib/ip.ts';
import { becomeProxy } from '../proxy/proxy-process.ts';
import { DNS_PORT, HEARTBEAT_MS, LOOPBACK } from '../proxy/slots.ts';
import type { DnsProxyConfig } from './dns-plan.ts';
import { type DnsCounter, wrongAnswer } from './wrong-answer.ts';

const REPLY_DEADLINE_MS = 10_000;
const IDLE_MS = 30_000;
const QUERIES_MAX = 1024;
const CONNECTIONS_MAX = 256;

const proxy = await becomeProxy<DnsProxyConfig, DnsCounter>({ kind: 'DNSChaos' });
const ports: number[] = [];
let pending = 0;
for (const address of proxy.config.servers) {
  const server = { address, port: DNS_PORT };
  ports.push(await listenUdp(server), await listenTcp(server));
}
proxy.announce(ports);

function ownReply(query: Buffer): Buffer | undefined {
  const answer = wrongAnswer(proxy.config.fault, query, (limit) => randomInt(limit));
  if (answer !== undefined) proxy.count(answer.counter);
  return answer?.reply;
}

async function listenUdp(server: DnsServer): Promise<number> {
  const loopback = LOOPBACK[familyOf(server.address)];
  const socket = createSocket(isIPv6(loopback) ? 'udp6' : 'udp4', async (query, from) => {
    if (query.length === 0) return;
    const reply = ownReply(query) ?? (await forward(query, server));
    if (reply !== undefined) socket.send(reply, from.port, from.address, () => {});
  });
  await once(socket.bind(0, loopback), 'listening');
  const { port } = socket.address();
  setInterval(() => socket.send('', port, loopback, () => {}), HEARTBEAT_MS);
  return port;
}

/** Forwards a query. Returns undefined if there is no reply; the application then retries. */
async function forward(query: Buffer, server: DnsServer): Promise<Buffer | undefined> {
  if (pending >= QUERIES_MAX) return undefined;
  pending++;
  const signal = AbortSignal.timeout(REPLY_DEADLINE_MS);
  const reply = await overUdp(query, server, signal).catch(() => undefined);
  pending--;
  return reply;
}

async function listenTcp(server: DnsServer): Promise<number> {
  const listener = createServer({ noDelay: true }, (client) => {
    serve(client, server).catch(() => client.destroy());
  });
  listener.maxConnections = CONNECTIONS_MAX;
  await once(listener.listen(0, LOOPBACK[familyOf(server.address)]), 'listening');
  return (listener.address() as AddressInfo).port;
}

async function serve(client: Socket, server: DnsServer): Promise<void> {
  const closed = new AbortController();
  let upstream: Socket | undefined;
  const send = async (to: Socket, message: Buffer) => {
    if (!to.write(framed(message))) await once(to, 'drain', { signal: closed.signal });
  };
  const relayReplies = async (from: Socket) => {
    for await (const reply of messagesOf(from)) await send(client, reply);
    client.end();
  };
  client.on('error', () => {}).setTimeout(IDLE_MS, () => client.destroy());
  client.once('close', () => {
    closed.abort();
    // Close with a reset. The last packets of an orderly close belong to no user, so the rules
    // would not recognize them as the proxy's and would redirect them back here.
    if (upstream?.connecting) upstream.destroy();
    else if (upstream?.destroyed === false) upstream.resetAndDestroy();
  });
  for await (const query of messagesOf(client)) {
    const reply = ownReply(query);
    if (reply === undefined && upstream === undefined) {
      upstream = connect(server.port, server.address).on('error', () => client.destroy());
      relayReplies(upstream).catch(() => client.destroy());
    }
    await (reply === undefined ? send(upstream as Socket, query) : send(client, reply));
  }
}
