/** A client and backends that handle bytes: Node's HTTP parser refuses some of the targets. */

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { connect } from '../../../../e2e/ingress/clients.ts';
import { keyPairFor } from '../haproxy/harness.ts';
import { LOOPBACK } from '../haproxy/models.ts';
import { CASES, type Case } from './cases.ts';

/** By case and request. */
export type Answers = Record<string, Record<string, string>>;

type Head = { readonly line: string; readonly headers: ReadonlyMap<string, string> };

/** `arrived` has the last request of each Service. */
type Backends = Disposable & { readonly arrived: Map<string, Head> };

/** The port of each Service's one endpoint. It speaks HTTP with and without TLS. */
export const PORTS: Readonly<Record<string, number>> = { a: 8001, b: 8002, c: 8003, auth: 8004 };
export const KEY_PAIR = await keyPairFor('*.test');

const TLS_HANDSHAKE = 0x16;
const AUTH_STATUSES: Readonly<Record<string, number>> = { good: 200, forbidden: 403, broken: 302 };

/** Listens until it is disposed of. A proxy checks its endpoints when it starts. */
export async function startBackends(): Promise<Backends> {
  const arrived = new Map<string, Head>();
  const servers = await Promise.all(Object.keys(PORTS).map((name) => startBackend(name, arrived)));
  return {
    arrived,
    [Symbol.dispose]() {
      for (const server of servers) server.close();
    },
  };
}

/** Sends every request of every case to the proxy at the ports 80 and 443 of loopback. */
export async function askAll({ arrived }: Backends): Promise<Answers> {
  const answers: Answers = {};
  for (const [name, one] of Object.entries(CASES)) {
    const own: Record<string, string> = {};
    for (const request of one.requests) {
      arrived.clear();
      const answer = await send(request.replaceAll('HOST', `${name}.test`), `${name}.test`);
      own[request] = summaryOf(one, answer, arrived);
    }
    answers[name] = own;
  }
  return answers;
}

async function send(request: string, ownHost: string): Promise<Head & { readonly origin: string }> {
  const [first = '', ...fields] = request.split(' | ');
  const pattern = /^(?:([A-Z]+) )?(?:(https?):\/\/([^/]+))?(.*)$/;
  const [, method = 'GET', scheme = 'http', host = ownHost, target] = pattern.exec(first) ?? [];
  const body = fields.find((field) => field.startsWith('Body: '))?.slice('Body: '.length) ?? '';
  const socket = await connect(LOOPBACK, `${scheme}://${host.replace(/:\d+$/, '')}`);
  const length = method === 'GET' ? [] : [`Content-Length: ${body.length}`];
  const lines = [`${method} ${target} HTTP/1.1`, `Host: ${host}`, ...fields, ...length];
  socket.write(`${lines.join('\r\n')}\r\n\r\n${body}`);
  const head = await readHead(socket);
  socket.destroy();
  return { ...head, origin: `${scheme}://${host}` };
}

/** `200 | a: GET /x | >host: a.test`: the status, who got which request, and the headers to show. */
function summaryOf(
  { shows = [] }: Case,
  answer: Awaited<ReturnType<typeof send>>,
  arrived: ReadonlyMap<string, Head>,
): string {
  const [, backend] = [...arrived].find(([name]) => name !== 'auth') ?? [];
  const sides: Record<string, Head | undefined> = {
    '>': backend,
    '?': arrived.get('auth'),
    '<': answer,
  };
  const location = answer.headers.get('location');
  return [
    answer.line.split(' ')[1] + (location ? ` ${locationOf(location, answer.origin)}` : ''),
    ...[...arrived].map(([name, { line }]) => `${name}: ${line.replace(/ HTTP\/1\.\d$/, '')}`),
    ...shows.flatMap((show) => {
      const value = sides[show.charAt(0)]?.headers.get(show.slice(1));
      return value === undefined ? [] : [`${show}: ${value}`];
    }),
  ].join(' | ');
}

/** In one spelling: absolute, without a default port, and with `:` and `/` in a query unescaped. */
function locationOf(location: string, origin: string): string {
  const { href } = new URL(location, origin);
  return href.replace(/\?.*/, (query) => query.replace(/%(3A|2F)/g, decodeURIComponent));
}

async function startBackend(name: string, arrived: Map<string, Head>): Promise<Server> {
  const answer = async (plain: Socket) => {
    await once(plain, 'readable');
    const start: Buffer | null = plain.read();
    if (start === null) return;
    plain.unshift(start);
    const isTls = start[0] === TLS_HANDSHAKE;
    const { certificatePem: cert, keyPem: key } = KEY_PAIR;
    const socket = isTls ? new TLSSocket(plain, { isServer: true, cert, key }) : plain;
    const head = await readHead(socket);
    arrived.set(isTls ? `${name} by TLS` : name, head);
    const status =
      name === 'auth' ? (AUTH_STATUSES[head.headers.get('x-token') ?? ''] ?? 401) : 200;
    const asked = head.headers.get('x-answer') ?? 'X-User: ann';
    const fields = `Connection: close\r\nContent-Length: 0\r\n${asked}`;
    socket.end(`HTTP/1.1 ${status} Status\r\n${fields}\r\n\r\n`);
  };
  // A health check closes its connection without a request.
  const server = createServer((socket) => answer(socket).catch(() => socket.destroy()));
  await once(server.listen(PORTS[name], LOOPBACK), 'listening');
  return server;
}

function readHead(socket: Socket): Promise<Head> {
  return new Promise((resolve, reject) => {
    let received = '';
    socket.on('error', reject).on('close', () => reject(new Error('closed before a whole head')));
    socket.setEncoding('utf8').on('data', (text) => {
      received += text;
      const end = received.indexOf('\r\n\r\n');
      if (end < 0) return;
      const [line = '', ...fields] = received.slice(0, end).split('\r\n');
      const headers = new Map<string, string>();
      for (const field of fields) {
        const [, given = '', value = ''] = /^([^:]*): *(.*)$/.exec(field) ?? [];
        const name = given.toLowerCase();
        headers.set(name, headers.has(name) ? `${headers.get(name)}, ${value}` : value);
      }
      resolve({ line, headers });
    });
    socket.resume();
  });
}
