/** The HTTP proxy's treatment of bytes, between a client and a server on loopback. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { Connection } from '../../../../../src/features/chaos/faults/http/connection.ts';
import type { HttpFault } from '../../../../../src/features/chaos/faults/http/http-fault.ts';
import { Link } from '../../../../../src/features/chaos/faults/http/link.ts';
import { BodyChanger } from '../../../../../src/features/chaos/faults/http/new-body.ts';
import { until } from '../../../../support/until.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const GET = 'GET /a HTTP/1.1\r\nHost: shop\r\n\r\n';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const sized = (head: string, body: string) =>
  `${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`;

/** One end of a connection, with all that it has received. */
class End {
  readonly socket: Socket;
  received = '';
  closedBy: 'end' | 'reset' | undefined;

  constructor(socket: Socket) {
    this.socket = socket.setEncoding('latin1').setNoDelay();
    socket.on('data', (text) => (this.received += text));
    socket.on('end', () => (this.closedBy ??= 'end')).on('error', () => (this.closedBy = 'reset'));
  }

  send(text: string): void {
    this.socket.write(text, 'latin1');
  }

  /** Takes what has arrived, once that is as long as `wanted`. */
  async take(wanted: string): Promise<string> {
    await until(
      () => this.received.length >= wanted.length || !!this.closedBy,
      wanted.slice(0, 99),
    );
    const text = this.received;
    this.received = '';
    return text;
  }

  async closed(): Promise<End['closedBy']> {
    await until(() => this.closedBy !== undefined);
    return this.closedBy;
  }
}

async function listen(t: Test, accept: (socket: Socket) => void): Promise<() => Socket> {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket);
    accept(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port } = server.address() as AddressInfo;
  return () => connect({ port, host: '127.0.0.1', allowHalfOpen: true }).unref();
}

async function start(t: Test, parts: Partial<HttpFault>) {
  const fault: HttpFault = { target: 'Request', port: 80, ...parts };
  const [servers, connections, counted]: [End[], Connection[], string[]] = [[], [], []];
  const clock = new VirtualClock();
  const toServer = await listen(t, (socket) => servers.push(new End(socket)));
  const toProxy = await listen(t, (socket) => {
    const connection = new Connection(new Link(socket), {
      fault,
      clock,
      bodies: new BodyChanger(fault),
      count: (counter) => counted.push(counter),
      connect: async () => new Link(toServer()),
    });
    connections.push(connection);
    void connection.serve();
  });
  const client = new End(toProxy());
  const serverAt = async (index: number) => {
    await until(() => servers.length > index);
    return servers[index] as End;
  };
  const server = await serverAt(0);
  const up = async (sent: string, wanted = sent) => {
    client.send(sent);
    t.equal(await server.take(wanted), wanted);
  };
  const down = async (sent: string, wanted = sent) => {
    server.send(sent);
    t.equal(await client.take(wanted), wanted);
  };
  const finish = () => connections[0]?.finish();
  return { client, server, serverAt, up, down, clock, counted, finish };
}

t.test('http fault: what is not selected passes byte for byte, and ends nothing', async (t) => {
  const { up, down, client, server, counted } = await start(t, { path: '/b*', abort: true });
  await up(
    'PROPFIND /a?b HTTP/1.1\r\nhOsT:shop  \r\nX: \xc3\xa0\r\nTransfer-Encoding: chunked\r\n\r\n',
  );
  await up(`${(19).toString(16)};x=y\r\nGET /b HTTP/1.1\r\n\r\n\r\n0\r\nSum: 1\r\n\r\n`);
  await down(
    'HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 Fine\r\nTransfer-Encoding: chunked\r\n\r\n',
  );
  await down('2\r\nok\r\n0\r\n\r\n');
  await up('HEAD /a HTTP/1.1\r\n\r\n');
  await down('HTTP/1.1 200\r\nContent-Length: 70\r\n\r\n');
  await up(sized('PUT /a HTTP/1.1', 'x'.repeat(3_000_000)));
  await down(OK);
  await up(GET + GET, GET);
  await down(OK);
  await up('', GET);
  await down(OK);
  t.same(counted, []);
  client.send('GET /books HTTP/1.1\r\n\r\n');
  t.equal(await client.closed(), 'reset', 'the proxy has kept track of the messages');
  await server.closed();
  t.same([server.received, counted], ['', ['requestsAborted']]);
});

t.test('http fault: a request is selected only if every selector fits', async (t) => {
  const selectors = { path: '/v?/*.json', method: 'GET', request_headers: { 'x-user': 'ann' } };
  const { up, down, client } = await start(t, { ...selectors, abort: true });
  for (const head of [
    'GET /v1/a.json HTTP/1.1',
    'GET /v1/a.json HTTP/1.1\r\nX-User: Ann',
    'PUT /v1/a.json HTTP/1.1\r\nX-User: ann',
    'GET /v10/a.json HTTP/1.1\r\nX-User: ann',
    'GET /v1/a?b.json HTTP/1.1\r\nX-User: ann',
  ]) {
    await up(`${head}\r\n\r\n`);
    await down(OK);
  }
  client.send('GET http://shop/v1/a/b.json?c HTTP/1.1\r\nX-User: bob\r\nX-USER: ann \r\n\r\n');
  t.equal(await client.closed(), 'reset');
});

t.test('http fault: other protocols and ambiguous requests are copied unread', async (t) => {
  for (const first of [
    '\x16\x03\x01\x02\x00',
    'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n',
    'PING\r\n',
    'GET /a HTTP/1.0\n\n',
    'POST /a HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n',
    `GET /a HTTP/1.1\r\nX: ${'x'.repeat(70_000)}`,
  ]) {
    const { up, down, client, server } = await start(t, { abort: true });
    await up(first);
    await down('answer');
    client.socket.end();
    t.equal(await server.closed(), 'end');
    await down('after the half-close');
  }
  const { up, down } = await start(t, { abort: true });
  await down('220 the server speaks first\r\n');
  await up(GET);
});

t.test('http fault: a WebSocket passes, whatever the selectors', async (t) => {
  const { up, down, counted } = await start(t, { abort: true });
  await up('GET /a HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: WebSocket\r\n\r\n');
  await down('HTTP/1.1 101 Switching Protocols\r\n\r\n\x81\x01a');
  await up(GET);
  t.same(counted, []);
});

t.test(
  'http fault: a delayed request waits, and survives the idle timeout of the server',
  async (t) => {
    const { client, server, serverAt, clock, counted } = await start(t, { delayMs: 60_000 });
    client.send(GET);
    await until(() => counted.length > 0);
    server.socket.end('HTTP/1.1 408 Timeout\r\n\r\n');
    t.equal(clock.msToNext(), 60_000);
    clock.advance(60_000);
    const second = await serverAt(1);
    t.same([server.received, await second.take(GET)], ['', GET]);
    second.send(OK);
    t.same([await client.take(OK), counted], [OK, ['requestsDelayed']]);
  },
);

t.test('http fault: its end releases a delayed response, and closes the connection', async (t) => {
  const { up, client, server, counted, finish } = await start(t, {
    target: 'Response',
    delayMs: 9,
  });
  await up(GET);
  server.send(OK);
  await until(() => counted.length > 0);
  t.equal(client.received, '');
  finish();
  t.same([await client.closed(), await server.closed()], ['end', 'end']);
  t.equal(client.received, OK.replace('\r\n\r\n', '\r\nConnection: close\r\n\r\n'));
  const idle = await start(t, { abort: true });
  idle.finish();
  t.equal(await idle.client.closed(), 'end');
  t.ok(await idle.server.closed());
});

t.test('http fault: replace comes before patch in a request', async (t) => {
  const { up, down, client, counted } = await start(t, {
    replace: { path: '/new', method: 'PUT', queries: { a: '1 &' }, headers: { 'X-A': 'new' } },
    patch: {
      queries: [['a', '2']],
      headers: [['X-A', 'more']],
      body: { value: '{"b":null,"c":{"d":1}}' },
    },
  });
  const head = 'PUT /new?z=%41&a=1+%26&a=2 HTTP/1.1\r\nX-A: new\r\nX-A: more';
  const old = 'POST /old?a=0&z=%41 HTTP/1.1\r\nx-a: old';
  await up(
    `${old}\r\nTransfer-Encoding: chunked\r\n\r\n7\r\n{"b":1,\r\n15\r\n"n":9007199254740993}\r\n0\r\n\r\n`,
    sized(head, '{"n":9007199254740993,"c":{"d":1}}'),
  );
  await down(OK);
  client.send(`${old}\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n`);
  t.match(await client.take('HTTP/1.1 100'), /^HTTP\/1.1 100 Continue/);
  await up('{}', sized(head, '{"c":{"d":1}}'));
  t.same(counted, ['requestsChanged', 'requestsChanged']);
});

t.test('http fault: only JSON of limited size is patched, also if compressed', async (t) => {
  const patch = { body: { value: '{"price":0}' } };
  const { up, down, counted } = await start(t, { target: 'Response', patch });
  const head = 'HTTP/1.1 200 OK';
  for (const body of ['<html>', '', JSON.stringify({ text: 'x'.repeat(2_000_000) })]) {
    await up(GET);
    await down(sized(head, body));
  }
  t.same(counted, []);
  await up(GET);
  const packed = gzipSync('{"price":5,"id":1}').toString('latin1');
  await down(sized(`${head}\r\nContent-Encoding: gzip`, packed), sized(head, '{"price":0,"id":1}'));
  await up(GET);
  await down(`${head}\r\nContent-Type: text/event-stream\r\n\r\ndata: 1\n\n`);
  t.same(counted, ['requestsChanged']);
});

t.test('http fault: a response is selected by its code and headers', async (t) => {
  const { up, down, client } = await start(t, {
    target: 'Response',
    code: 200,
    response_headers: { 'X-Cache': 'miss' },
    replace: { code: 503, body: Buffer.from('down').toString('base64') },
  });
  const [head, changed] = ['HTTP/1.1 200 OK', 'HTTP/1.1 503 Service Unavailable'].map(
    (line) => `${line}\r\nX-Cache: miss`,
  ) as [string, string];
  for (const other of [OK, sized('HTTP/1.1 404 Not Found\r\nX-Cache: miss', 'no')]) {
    await up(GET);
    await down(other);
  }
  await up(GET);
  await down(sized(head, 'the old body'), sized(changed, 'down'));
  await up(GET);
  const last = `${changed}\r\nContent-Length: 4\r\nConnection: close\r\n\r\ndown`;
  await down(`${head}\r\nTransfer-Encoding: chunked\r\n\r\n7\r\nendless\r\n`, last);
  t.equal(await client.closed(), 'end');
});

t.test('http fault: the client gets a body exactly if it expects one', async (t) => {
  const empty = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n';
  const HEAD = GET.replace('GET', 'HEAD');
  const toHead = await start(t, { replace: { method: 'HEAD' } });
  await toHead.up(GET, HEAD);
  await toHead.down(empty, sized('HTTP/1.1 200 OK', ''));
  const toGet = await start(t, { replace: { method: 'GET' } });
  await toGet.up(HEAD, GET);
  await toGet.down(OK, empty);
  await toGet.up(GET);
  await toGet.down(OK);
});

t.test('http fault: each side learns that the other has closed', async (t) => {
  const unused = { path: '/none', abort: true };
  const idle = await start(t, unused);
  idle.server.socket.end();
  t.equal(await idle.client.closed(), 'end');
  const waiting = await start(t, unused);
  await waiting.up(GET);
  waiting.client.socket.end();
  t.equal(await waiting.server.closed(), 'end');
  await waiting.down(OK);
  const early = await start(t, unused);
  await early.up('PUT /a HTTP/1.1\r\nContent-Length: 99\r\n\r\nsome');
  await early.down(OK);
  early.server.socket.end();
  t.equal(await early.client.closed(), 'end');
  const cut = await start(t, unused);
  await cut.up(GET);
  await cut.down(OK.slice(0, -1));
  cut.server.socket.end();
  t.equal(await cut.client.closed(), 'reset');
});
