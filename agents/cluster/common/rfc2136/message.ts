/**
 * The wire format of DNS messages (RFC 1035, 4.1), as far as updates and zone transfers need it.
 * dns-packet cannot write the empty data of RFC 2136, nor tell where a TSIG record begins.
 */

import { formatIp, parseIp } from '../../../../src/lib/ip.ts';

export type ResourceRecord = {
  /** In lower case, without the final dot. */
  readonly name: string;
  /** A key of TYPES, or `TYPE<number>`. */
  readonly type: string;
  /** Default IN. */
  readonly class?: keyof typeof CLASSES;
  /** Default 0. */
  readonly ttl?: number;
  /** A canonical address, a CNAME's name, or the bytes of other types as latin1. Default: none. */
  readonly data?: string;
};

export type Request = {
  readonly opcode: keyof typeof OPCODES;
  /** The question section; in an update, the zone section. */
  readonly question: { readonly name: string; readonly type: string };
  readonly prerequisites?: readonly ResourceRecord[];
  readonly updates?: readonly ResourceRecord[];
};

export type Response = {
  readonly id: number;
  /** NOERROR, REFUSED, ... */
  readonly rcode: string;
  readonly answers: readonly Required<Omit<ResourceRecord, 'class'>>[];
  /** The TSIG record: its position in the message, its key and its data. */
  readonly signature?: { readonly offset: number; readonly key: string; readonly data: Buffer };
};

const TYPES: Readonly<Record<string, number>> = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  MX: 15,
  TXT: 16,
  AAAA: 28,
  DNAME: 39,
  RRSIG: 46,
  NSEC: 47,
  TSIG: 250,
  AXFR: 252,
  ANY: 255,
};
const TYPE_NAMES = new Map(Object.entries(TYPES).map(([name, number]) => [number, name]));
const CLASSES = { IN: 1, NONE: 254, ANY: 255 } as const;
const OPCODES = { QUERY: 0, UPDATE: 5 } as const;
const RCODES =
  'NOERROR FORMERR SERVFAIL NXDOMAIN NOTIMP REFUSED YXDOMAIN YXRRSET NXRRSET NOTAUTH NOTZONE'.split(
    ' ',
  );
const HEADER_BYTES = 12;
const LABELS_MAX = 127;
const POINTER = 0xc0;

/** Encodes a request without name compression. Its names must be valid. */
export function encodeRequest(id: number, request: Request): Buffer {
  const { opcode, question, prerequisites = [], updates = [] } = request;
  return Buffer.concat([
    uint16s(id, OPCODES[opcode] << 11, 1, prerequisites.length, updates.length, 0),
    encodeName(question.name),
    uint16s(TYPES[question.type] ?? 0, CLASSES.IN),
    ...prerequisites.map(encodeRecord),
    ...updates.map(encodeRecord),
  ]);
}

/** Encodes a record whose type is in TYPES. */
export function encodeRecord(record: ResourceRecord): Buffer {
  const { name, type, ttl = 0 } = record;
  const data = encodeData(record);
  const fixed = [TYPES[type] ?? 0, CLASSES[record.class ?? 'IN'], ttl >>> 16, ttl & 0xffff];
  return Buffer.concat([encodeName(name), uint16s(...fixed, data.length), data]);
}

/** Encodes a valid name. */
export function encodeName(name: string): Buffer {
  const labels = name.split('.').map((label) => String.fromCharCode(label.length) + label);
  return Buffer.from(`${labels.join('')}\0`, 'latin1');
}

/** The numbers in network byte order. */
export function uint16s(...values: readonly number[]): Buffer {
  return Buffer.from(Uint16Array.from(values).buffer).swap16();
}

/** Decodes a response; throws a RangeError if it is malformed. */
export function decodeResponse(bytes: Buffer): Response {
  const word = (index: number) => bytes.readUInt16BE(index * 2);
  const rcode = word(1) & 0xf;
  const head = { id: word(0), rcode: RCODES[rcode] ?? `RCODE${rcode}` };
  let offset = HEADER_BYTES;
  for (let left = word(2); left > 0; left--) offset = decodeName(bytes, offset).end + 4;
  const answers: Response['answers'][number][] = [];
  const count = word(3) + word(4) + word(5);
  for (let index = 0; index < count; index++) {
    const { name, end } = decodeName(bytes, offset);
    const number = bytes.readUInt16BE(end);
    const type = TYPE_NAMES.get(number) ?? `TYPE${number}`;
    const [from, to] = [end + 10, end + 10 + bytes.readUInt16BE(end + 8)];
    if (to > bytes.length) throw new RangeError('a record ends behind its message');
    if (index < word(3)) {
      const data = decodeData(type, bytes.subarray(0, to), from);
      answers.push({ name, type, ttl: bytes.readUInt32BE(end + 4), data });
    } else if (type === 'TSIG' && index === count - 1) {
      return { ...head, answers, signature: { offset, key: name, data: bytes.subarray(from, to) } };
    }
    offset = to;
  }
  return { ...head, answers };
}

/**
 * Decodes the name at `start`; `end` is the offset after it. Unusual bytes become `\DDD`, as in
 * zone files.
 */
export function decodeName(bytes: Buffer, start: number): { name: string; end: number } {
  const labels: string[] = [];
  let end: number | undefined;
  let offset = start;
  // Compression pointers count as steps too, so that a cycle of pointers cannot loop forever.
  for (let steps = 0; steps <= 2 * LABELS_MAX; steps++) {
    const length = bytes.readUInt8(offset);
    if (length === 0) return { name: labels.join('.').toLowerCase(), end: end ?? offset + 1 };
    if (length >= POINTER) {
      end ??= offset + 2;
      offset = bytes.readUInt16BE(offset) & 0x3fff;
    } else {
      const label = bytes.toString('latin1', offset + 1, offset + 1 + length);
      labels.push(label.replace(/[^\w*-]/g, (one) => `\\${`00${one.charCodeAt(0)}`.slice(-3)}`));
      offset += 1 + length;
    }
  }
  throw new RangeError('a name has no end');
}

/** The data of a TXT record with this text, in strings of at most 255 bytes. */
export function txtData(text: string): string {
  return text.replace(/.{1,255}/gs, (part) => String.fromCharCode(part.length) + part);
}

/** The strings of a TXT record, joined. */
export function txtText(data: string): string {
  let text = '';
  for (let at = 0; at < data.length; at += 1 + data.charCodeAt(at)) {
    text += data.slice(at + 1, at + 1 + data.charCodeAt(at));
  }
  return text;
}

function encodeData({ type, data }: ResourceRecord): Buffer {
  if (data === undefined) return Buffer.alloc(0);
  if (type === 'CNAME') return encodeName(data);
  if (type !== 'A' && type !== 'AAAA') return Buffer.from(data, 'latin1');
  return Buffer.from(
    (parseIp(data) ?? 0n).toString(16).padStart(type === 'A' ? 8 : 32, '0'),
    'hex',
  );
}

function decodeData(type: string, bytes: Buffer, from: number): string {
  if (type === 'CNAME') return decodeName(bytes, from).name;
  if (type === 'TXT') return bytes.toString('latin1', from);
  // Of all other types only the presence matters.
  if (type !== 'A' && type !== 'AAAA') return '';
  return formatIp(type === 'A' ? 'IPv4' : 'IPv6', BigInt(`0x0${bytes.toString('hex', from)}`));
}
