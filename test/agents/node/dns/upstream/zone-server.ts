/** A name server on loopback, UDP and TCP, that answers from a table. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import packet, { type Answer } from 'dns-packet';

export type ZoneServer = {
  readonly port: number;
  /** Like `www.example A 192.0.2.1`. */
  readonly records: readonly string[];
  /** Makes it a server without recursion, which refuses other names. */
  readonly authoritativeFor?: string;
};

const [NXDOMAIN, REFUSED] = [3, 5];
const UDP_BYTES_MAX = 512;

/** Returns the function that stops it. */
export async function startZoneServer(server: ZoneServer): Promise<() => void> {
  const udp = createSocket('udp4', (query, from) => {
    const reply = replyTo(query, server);
    const flags = reply.flags | packet.TRUNCATED_RESPONSE;
    const fits = packet.encodingLength(reply) <= UDP_BYTES_MAX;
    udp.send(
      packet.encode(fits ? reply : { ...reply, flags, answers: [] }),
      from.port,
      from.address,
    );
  });
  const tcp = createServer((socket) => {
    socket.on('error', () => {}).unref();
    socket.on('data', (data) =>
      socket.write(packet.streamEncode(replyTo(Buffer.from(data).subarray(2), server))),
    );
  });
  await once(udp.bind(server.port, '127.0.0.1'), 'listening');
  await once(tcp.listen(server.port, '127.0.0.1'), 'listening');
  return () => {
    udp.close();
    tcp.close();
  };
}

function replyTo(query: Buffer, { records, authoritativeFor: zone }: ZoneServer) {
  const { id, questions = [] } = packet.decode(query);
  const all = records.map((line) => {
    const [name, type, data] = line.split(' ');
    return { name, type, data, ttl: 600 } as Answer & { data: string };
  });
  const kind = zone === undefined ? packet.RECURSION_AVAILABLE : packet.AUTHORITATIVE_ANSWER;
  const answers: Answer[] = [];
  const reply = (rcode: number, authorities: Answer[] = []) => {
    const flags = packet.RECURSION_DESIRED | kind | rcode;
    return { id, type: 'response' as const, flags, questions, answers, authorities };
  };
  const { type, name: asked = '' } = questions[0] ?? {};
  for (let name = asked.toLowerCase(); ; ) {
    if (zone !== undefined && !name.endsWith(zone)) return reply(answers.length > 0 ? 0 : REFUSED);
    const own = all.filter((record) => record.name === name);
    const alias = type !== 'CNAME' && own.find((record) => record.type === 'CNAME');
    const found = alias ? [alias] : own.filter((record) => record.type === type);
    answers.push(...found);
    if (alias) name = alias.data;
    else if (found.length > 0) return reply(0);
    else {
      const data = { mname: 'ns', rname: 'admin', minimum: 600 };
      const soa = { name: name.replace(/^[^.]*\.?/, ''), type: 'SOA', ttl: 600, data } as const;
      return reply(own.length > 0 ? 0 : NXDOMAIN, [soa]);
    }
  }
}
