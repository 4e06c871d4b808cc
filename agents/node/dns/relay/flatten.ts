/**
 * Flattens CNAME chains in the replies of a stub domain's server. Unbound discards the records
 * after a CNAME and resolves the target again, with the servers of the target's zone. Those servers
 * may not know a private name that the stub domain's server knows. So the chain is cut before it
 * leaves the zones of this server, and the final records are given to the last name that remains.
 * Pure.
 */

import packet, { type Answer, type DecodedPacket, type StringAnswer } from 'dns-packet';

const RCODE_BITS = 0xf;

/**
 * The reply for Unbound. `zoneAtServer` returns the stub domain of a lower-case name if Unbound
 * would ask the server of this reply for it. Throws if `bytes` is no DNS message.
 */
export function flatten(bytes: Buffer, zoneAtServer: (name: string) => string | undefined): Buffer {
  const reply = packet.decode(bytes);
  const { flags = 0, questions: [question] = [], answers = [], authorities = [] } = reply;
  if (question === undefined || reply.flag_tc || (flags & RCODE_BITS) !== 0) return bytes;
  const chain = chainOf(question.name, answers);
  const index = chain.findIndex(({ data }) => zoneAtServer(data.toLowerCase()) === undefined);
  const leaving = chain[index];
  if (leaving === undefined) return bytes;
  if (question.type === 'CNAME') {
    // TTL 0 keeps the CNAME out of Unbound's cache. Otherwise Unbound would follow the cached CNAME
    // in queries for other types.
    return encode(reply, [{ ...(chain[0] as StringAnswer), ttl: 0 }], []);
  }
  const end = chain.at(-1)?.data ?? '';
  const records = answers.filter(({ name, type }) => type === question.type && isSame(name, end));
  const soa = authorities.filter(({ type }) => type === 'SOA');
  // A server without recursion does not resolve a target outside its zones. Pass its reply on
  // unchanged, so that Unbound resolves the target.
  if (records.length === 0 && soa.length === 0 && !reply.flag_ra) return bytes;
  const chainTtl = Math.min(...chain.slice(index).map(({ ttl = 0 }) => ttl));
  const renamed = (name: string) => (record: Answer) =>
    ({ ...record, name, ttl: Math.min(chainTtl, (record as StringAnswer).ttl ?? 0) }) as Answer;
  const zone = zoneAtServer(leaving.name.toLowerCase()) ?? leaving.name;
  return encode(
    reply,
    [...chain.slice(0, index), ...records.map(renamed(leaving.name))],
    records.length > 0 ? [] : soa.map(renamed(zone)),
  );
}

/** The CNAME records from `start` on; a loop ends when each has been used. */
function chainOf(start: string, answers: readonly Answer[]): StringAnswer[] {
  const aliases = answers.filter((record): record is StringAnswer => record.type === 'CNAME');
  const unused = new Map(aliases.map((alias) => [alias.name.toLowerCase(), alias]));
  const chain: StringAnswer[] = [];
  for (let name = start.toLowerCase(); unused.has(name); ) {
    const alias = unused.get(name) as StringAnswer;
    unused.delete(name);
    chain.push(alias);
    name = alias.data.toLowerCase();
  }
  return chain;
}

const isSame = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase();

function encode(reply: DecodedPacket, answers: Answer[], authorities: Answer[]): Buffer {
  const additionals = (reply.additionals ?? []).filter(({ type }) => type === 'OPT');
  return packet.encode({ ...reply, answers, authorities, additionals });
}
