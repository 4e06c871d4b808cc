/** The IP and CIDR libraries of Kubernetes, with the errors of Go's net/netip. */

import { isIP } from 'node:net';
import {
  ADDRESS_BITS,
  canonicalIp,
  cidrContains,
  familyOf,
  formatRange,
  type IpRange,
  isIpv4Mapped,
  parseRange,
} from '../../../lib/ip.ts';
import { fail, NO_OVERLOAD, Opaque, sizeOf } from '../values.ts';
import { quote } from './conversions.ts';
import {
  type Overload,
  type OverloadOptions,
  overload,
  SCANS,
  scanCost,
  spendParsing,
  succeeds,
} from './overload.ts';

const IP = 'net.IP';
const CIDR = 'net.CIDR';
const CIDR_ERROR = 'network address parse error during conversion from string: ';
const ADDRESS_BYTES_MAX = 16;

/** For each method of an IP address, matches the canonical addresses for which it returns true. */
const CLASSES = {
  isUnspecified: /^(?:0\.0\.0\.0|::)$/,
  isLoopback: /^127\.|^::1$/,
  isLinkLocalMulticast: /^224\.0\.0\.|^ff\w2:/,
  isLinkLocalUnicast: /^169\.254\.|^fe[89ab]\w:/,
};
const MULTICAST_OR_BROADCAST = /^(?:22[4-9]|23\d)\.|^ff\w\w:|^255\.255\.255\.255$/;

class Address extends Opaque {
  readonly type = IP;
  /** The canonical text. */
  readonly key: string;
  constructor(text: string) {
    super();
    const error = addressError(text);
    if (error !== undefined) {
      fail(`IP Address ${quote(text)} parse error during conversion from string: ${error}`);
    }
    if (text.includes('%')) fail(`IP address ${quote(text)} with zone value is not allowed`);
    if (isIpv4Mapped(text)) fail(mappedError(text));
    this.key = canonicalIp(text);
  }
}

class Range extends Opaque {
  readonly type = CIDR;
  readonly key: string;
  readonly ip: Address;
  readonly bits: number;
  constructor(text: string) {
    super();
    const slash = text.lastIndexOf('/');
    const [address, bits] = [text.slice(0, slash), text.slice(slash + 1)];
    const error = slash < 0 ? "no '/'" : (addressError(address) ?? prefixError(address, bits));
    if (error !== undefined)
      fail(`${CIDR_ERROR}${CIDR_ERROR}netip.ParsePrefix(${quote(text)}): ${error}`);
    if (isIpv4Mapped(address)) fail(CIDR_ERROR + mappedError(text));
    this.ip = new Address(address);
    this.bits = Number(bits);
    this.key = `${this.ip.key}/${bits}`;
  }
}

/** Declares `ip()`, `cidr()` and the methods of their values. */
export function addressFunctions(): Overload[] {
  const ip = (text: string) => new Address(text);
  const cidr = (text: string) => new Range(text);
  const isAddress = succeeds(ip);
  const hasIp = (range: Range, { key }: Address) => cidrContains(range.key, key);
  const hasRange = (outer: Range, inner: Range) =>
    inner.bits >= outer.bits && hasIp(outer, inner.ip);
  const ofIp = containmentCost((bytes) => scanCost(2 * bytes));
  const ofRange = containmentCost((bytes) => scanCost(2 * bytes) + scanCost(bytes) + 1);
  const special = [...Object.values(CLASSES), MULTICAST_OR_BROADCAST];
  return [
    overload(`ip(string): ${IP}`, ip, SCANS),
    overload(`cidr(string): ${CIDR}`, cidr, SCANS),
    overload('isIP(string): bool', isAddress, SCANS),
    overload('isCIDR(string): bool', succeeds(cidr), SCANS),
    overload('ip.isCanonical(string): bool', (text: string) => ip(text).key === text, {
      cost: (size) => scanCost(2 * size),
    }),
    overload(`string(${IP}): string`, ({ key }: Address) => key),
    overload(`string(${CIDR}): string`, ({ key }: Range) => key),
    overload(`.family(${IP}): int`, ({ key }: Address) => BigInt(isIP(key))),
    ...Object.entries(CLASSES).map(([name, pattern]) =>
      overload(`.${name}(${IP}): bool`, ({ key }: Address) => pattern.test(key)),
    ),
    overload(
      `.isGlobalUnicast(${IP}): bool`,
      ({ key }: Address) => !special.some((pattern) => pattern.test(key)),
    ),
    overload(`.containsIP(${CIDR}, ${IP}): bool`, hasIp, ofIp),
    overload(
      `.containsIP(${CIDR}, string): bool`,
      (range: Range, text: string) =>
        isAddress(text) ? hasIp(range, ip(text)) : fail(NO_OVERLOAD),
      ofIp,
    ),
    overload(`.containsCIDR(${CIDR}, ${CIDR}): bool`, hasRange, ofRange),
    overload(
      `.containsCIDR(${CIDR}, string): bool`,
      (range: Range, text: string) => hasRange(range, cidr(text)),
      ofRange,
    ),
    overload(`.ip(${CIDR}): ${IP}`, (range: Range) => range.ip),
    overload(`.masked(${CIDR}): ${CIDR}`, ({ key }: Range) =>
      cidr(formatRange(parseRange(key) as IpRange)),
    ),
    overload(`.prefixLength(${CIDR}): int`, ({ bits }: Range) => BigInt(bits)),
  ];
}

/**
 * The cost of `containsIP` and `containsCIDR`: it grows with the prefix length in bytes, plus the
 * cost of parsing the argument if that is a string.
 */
function containmentCost(compareCost: (bytes: number) => number): OverloadOptions {
  return {
    estimate: (_, { type, size }) =>
      compareCost(ADDRESS_BYTES_MAX) + ([IP, CIDR].includes(type.name) ? 0 : scanCost(size)),
    actual: ({ bits }: Range, other: Opaque | string) =>
      compareCost(Math.ceil(bits / 8)) + (typeof other === 'string' ? scanCost(sizeOf(other)) : 0),
  };
}

const mappedError = (text: string) => `IPv4-mapped IPv6 address ${quote(text)} is not allowed`;

function prefixError(address: string, bits: string): string | undefined {
  if (address.includes('%')) return 'IPv6 zones cannot be present in a prefix';
  if (!/^(?:0|[1-9]\d*)$/.test(bits)) return `bad bits after slash: ${quote(bits)}`;
  return Number(bits) > ADDRESS_BITS[familyOf(address)] ? 'prefix length out of range' : undefined;
}

function addressError(text: string): string | undefined {
  spendParsing(text);
  if (isIP(text) !== 0) return undefined;
  const [sign] = /[.:]/.exec(text) ?? [];
  const why =
    sign === undefined ? 'unable to parse IP' : sign === '.' ? whyNoIpv4(text) : whyNoIpv6(text);
  return `ParseAddr(${quote(text)}): ${why}`;
}

function whyNoIpv4(text: string): string {
  let fields = 0;
  for (const { 0: part, index } of text.matchAll(/\d+|./gs)) {
    const at = () => ` (at ${quote(text.slice(index))})`;
    if (/^0\d/.test(part)) return 'IPv4 field has octet with leading zero';
    if (Number(part) > 255) return 'IPv4 field has value >255';
    if (/\d/.test(part)) continue;
    if (part !== '.') return `unexpected character${at()}`;
    if (index === 0 || index === text.length - 1 || text[index - 1] === '.') {
      return `IPv4 field must have at least one digit${at()}`;
    }
    if (++fields === 4) return 'IPv4 address too long';
  }
  return 'IPv4 address too short';
}

function whyNoIpv6(text: string): string {
  let hasGap = text.startsWith('::');
  let rest = hasGap ? text.slice(2) : text;
  const at = (why: string) => `${why} (at ${quote(rest)})`;
  for (let groups = 0; groups < 8 && rest !== ''; groups++) {
    const digits = rest.search(/[^\da-f]|$/i);
    if (digits > 4) return at('each group must have 4 or less digits');
    if (digits === 0) return at('each colon-separated field must have at least one digit');
    rest = rest.slice(digits);
    if (rest === ':') return at('colon must be followed by more characters');
    if (/^[^:]/.test(rest)) return at('unexpected character, want colon');
    rest = rest.slice(1);
    if (!rest.startsWith(':')) continue;
    if (hasGap) return at('multiple :: in address');
    [hasGap, rest] = [true, rest.slice(1)];
  }
  if (rest !== '') return at('trailing garbage after address');
  return hasGap ? 'the :: must expand to at least one field of zeros' : 'address string too short';
}
