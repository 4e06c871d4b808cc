/** Which queries a DNS fault answers itself, and how. Pure. */

import packet, { type Answer, type Packet, type Question } from 'dns-packet';
import { formatIp, parseIp } from '../../../../lib/ip.ts';
import { fitsWildcard } from '../proxy/wildcard.ts';

export type DnsFault = {
  readonly action: 'error' | 'random';
  /** Wildcard patterns of the affected names. Empty means all names. */
  readonly patterns: readonly string[];
};

export type DnsCounter = 'queriesFailed' | 'queriesAnsweredWrongly';

export type WrongAnswer = { readonly reply: Buffer; readonly counter: DnsCounter };

const SERVFAIL = 2;
const OPCODE_BITS = 0x7800;
/**
 * The TTL of wrong answers, in seconds. A cached answer outlasts the fault by at most this long.
 */
const TTL = 1;
/** Address ranges reserved for documentation (RFC 5737 and RFC 3849). */
const IPV4_NETWORKS = ['192.0.2', '198.51.100', '203.0.113'];
const IPV6_NETWORK = parseIp('2001:db8::') ?? 0n;

/**
 * Returns the fault's reply, or undefined if the message should go to the real server. `below(n)`
 * returns a random integer from 0 to n - 1.
 */
export function wrongAnswer(
  fault: DnsFault,
  message: Buffer,
  below: (limit: number) => number,
): WrongAnswer | undefined {
  try {
    const query = packet.decode(message);
    const [question] = query.questions ?? [];
    const isQuery = query.type === 'query' && ((query.flags ?? 0) & OPCODE_BITS) === 0;
    if (!isQuery || question === undefined || !isChosen(fault, question.name)) return undefined;
    const answer = fault.action === 'random' ? randomAddress(question, below) : undefined;
    return answer === undefined
      ? { reply: replyTo(query, SERVFAIL, []), counter: 'queriesFailed' }
      : {
          reply: replyTo(query, packet.AUTHORITATIVE_ANSWER, [answer]),
          counter: 'queriesAnsweredWrongly',
        };
  } catch {
    // Forward a message that cannot be decoded: the real server may understand it.
    return undefined;
  }
}

/** A pattern may spell the name with or without its final dot. */
function isChosen({ patterns }: DnsFault, name: string): boolean {
  const spellings = [name.toLowerCase(), `${name.toLowerCase()}.`];
  const fits = (pattern: string) =>
    spellings.some((spelling) => fitsWildcard(pattern.toLowerCase(), spelling));
  return patterns.length === 0 || patterns.some(fits);
}

function randomAddress(
  { name, type }: Question,
  below: (limit: number) => number,
): Answer | undefined {
  if (type === 'A') {
    const data = `${IPV4_NETWORKS[below(IPV4_NETWORKS.length)]}.${1 + below(254)}`;
    return { name, type, ttl: TTL, data };
  }
  if (type !== 'AAAA') return undefined;
  const data = formatIp('IPv6', IPV6_NETWORK + BigInt(1 + below(2 ** 32)));
  return { name, type, ttl: TTL, data };
}

function replyTo({ id, flags = 0, questions }: Packet, ownFlags: number, answers: Answer[]) {
  const recursion = (flags & packet.RECURSION_DESIRED) | packet.RECURSION_AVAILABLE;
  return packet.encode({ id, type: 'response', flags: recursion | ownFlags, questions, answers });
}
