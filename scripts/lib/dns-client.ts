/** Sends one DNS query without retries, for tests and benchmarks. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import packet, { type Answer, type RecordType } from 'dns-packet';

export type QueryOptions = {
  readonly server: string;
  /** Default 53. */
  readonly port?: number;
  /** `edns` is UDP with a buffer of 1232 bytes. Default udp. */
  readonly transport?: 'udp' | 'edns' | 'tcp';
};

export type DnsReply = {
  /** NOERROR, NXDOMAIN, SERVFAIL, ... */
  readonly rcode: string;
  /** Sorted, as `A 10.0.0.1` or `SRV 80 web.example`. */
  readonly answers: readonly string[];
  /** The TTL of each answer, in the order of the reply. */
  readonly ttls: readonly number[];
  readonly hasSoa: boolean;
  readonly isTruncated: boolean;
};

const DEADLINE_MS = 5000;

/** `question` is a name and a type: `web.example A`. Rejects without a reply. */
export async function queryDns(question: string, options: QueryOptions): Promise<DnsReply> {
  const { server, port = 53, transport = 'udp' } = options;
  const [name = '', type = 'A'] = question.split(' ');
  const query = packet.encode({
    id: 1,
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type: type as RecordType }],
    additionals:
      transport === 'edns' ? [{ type: 'OPT', name: '.', udpPayloadSize: 1232 } as Answer] : [],
  });
  const reply = packet.decode(await (transport === 'tcp' ? overTcp : overUdp)(query, server, port));
  return {
    rcode: 'rcode' in reply ? String(reply.rcode) : '',
    answers: (reply.answers ?? []).map(formatAnswer).sort(),
    ttls: (reply.answers ?? []).map((answer) => ('ttl' in answer && answer.ttl) || 0),
    hasSoa: (reply.authorities ?? []).some((record) => record.type === 'SOA'),
    isTruncated: reply.flag_tc,
  };
}

function formatAnswer(answer: Answer): string {
  if (answer.type === 'SRV') return `SRV ${answer.data.port} ${answer.data.target}`;
  if (answer.type === 'SOA') return `SOA ${answer.data.mname} ${answer.data.minimum}`;
  return `${answer.type} ${'data' in answer ? answer.data : ''}`;
}

async function overUdp(query: Buffer, server: string, port: number): Promise<Buffer> {
  const socket = createSocket(isIPv6(server) ? 'udp6' : 'udp4');
  try {
    socket.connect(port, server);
    await once(socket, 'connect');
    socket.send(query);
    const [reply] = await once(socket, 'message', { signal: AbortSignal.timeout(DEADLINE_MS) });
    return reply as Buffer;
  } finally {
    socket.close();
  }
}

async function overTcp(query: Buffer, host: string, port: number): Promise<Buffer> {
  const socket = connect({ host, port, signal: AbortSignal.timeout(DEADLINE_MS) });
  socket.write(Buffer.concat([Buffer.of(query.length >> 8, query.length & 0xff), query]));
  let reply = Buffer.alloc(0);
  for await (const chunk of socket) {
    reply = Buffer.concat([reply, chunk as Buffer]);
    if (reply.length > 2 && reply.length >= 2 + reply.readUInt16BE()) return reply.subarray(2);
  }
  throw new Error(`${host} closed the connection without a reply`);
}
