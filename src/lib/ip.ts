/**
 * IP addresses and CIDR blocks of both families: as text, and as numbers for allocation and
 * routing. `isIP` of node:net decides whether a text is an address.
 */

import { isIP, isIPv6 } from 'node:net';
import { invariant } from './invariant.ts';

/** As in `spec.ipFamilies` and an EndpointSlice's `addressType`. */
export type IpFamily = 'IPv4' | 'IPv6';

/** A CIDR block as numbers: its first address, how many it has, and its prefix length. */
export type IpRange = {
  readonly family: IpFamily;
  readonly first: bigint;
  readonly size: bigint;
  readonly bits: number;
};

/** A CIDR block of either family; `address` as written, with any host bits. */
export type Cidr = { readonly address: string; readonly bits: number };

/** The length of an address. */
export const ADDRESS_BITS = { IPv4: 32, IPv6: 128 } as const;

/** The family of a valid address or CIDR block. */
export function familyOf(text: string): IpFamily {
  return text.includes(':') ? 'IPv6' : 'IPv4';
}

/** The first of the addresses or CIDR blocks that is of `family`. */
export function ofFamily(texts: readonly string[], family: IpFamily): string | undefined {
  return texts.find((text) => familyOf(text) === family);
}

/** A name or address as the host of a URL: an IPv6 address gets brackets. */
function urlHost(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}

/** `10.0.0.1:80` or `[fd00::1]:80`. */
export function joinHostPort(host: string, port: number | string): string {
  return `${urlHost(host)}:${port}`;
}

/** An address of either family as a number; undefined if the text is malformed. */
export function parseIp(text: string): bigint | undefined {
  if (familyOf(text) === 'IPv6') return isIPv6(text) ? ipv6Value(text) : undefined;
  const value = parseIpv4(text);
  return value === undefined ? undefined : BigInt(value);
}

/** A number as an address in canonical form. */
export function formatIp(family: IpFamily, value: bigint): string {
  if (family === 'IPv4') return formatIpv4(Number(value));
  const digits = value.toString(16).padStart(32, '0');
  return canonicalIp(digits.replace(/.{4}(?!$)/g, '$&:'));
}

/** The range that `cidr` lies in or is; undefined if it is malformed. */
export function parseRange(cidr: string): IpRange | undefined {
  const block = parseCidr(cidr);
  const value = block && parseIp(block.address);
  if (block === undefined || value === undefined) return undefined;
  const family = familyOf(cidr);
  const size = 1n << BigInt(ADDRESS_BITS[family] - block.bits);
  return { family, first: value - (value % size), size, bits: block.bits };
}

/** A range as a CIDR block in canonical form. */
export function formatRange({ family, first, bits }: Omit<IpRange, 'size'>): string {
  return `${formatIp(family, first)}/${bits}`;
}

/** The address at `offset` of a valid block that has one there: 1 of `fd00::/64` is `fd00::1`. */
export function nthAddress(cidr: string, offset: number): string {
  const range = parseRange(cidr);
  invariant(range !== undefined && offset < range.size, 'the offset lies in a valid CIDR block', {
    cidr,
    offset,
  });
  return formatIp(range.family, range.first + BigInt(offset));
}

/** The block of one valid address: `10.0.0.1/32`, `fd00::1/128`. */
export function hostCidr(address: string): string {
  return `${address}/${ADDRESS_BITS[familyOf(address)]}`;
}

/** True if `address` is valid and lies in the range; never across families. */
function rangeContains({ family, first, size }: IpRange, address: string): boolean {
  const value = familyOf(address) === family ? parseIp(address) : undefined;
  return value !== undefined && value >= first && value < first + size;
}

/** True if `address` lies in `cidr`, which may be a single address; false if either is malformed. */
export function cidrContains(cidr: string, address: string): boolean {
  if (familyOf(cidr) !== familyOf(address)) return false;
  const range = parseRange(cidr.includes('/') ? cidr : hostCidr(cidr));
  return range !== undefined && rangeContains(range, address);
}

/** True if two blocks share an address. */
export function cidrsOverlap(one: string, other: string): boolean {
  const [a, b] = [parseRange(one), parseRange(other)];
  if (a === undefined || b === undefined || a.family !== b.family) return false;
  return a.first < b.first + b.size && b.first < a.first + a.size;
}

/** An IPv4 address as a number; undefined if the text is malformed. */
function parseIpv4(text: string): number | undefined {
  const parts = text.split('.');
  if (parts.length !== 4) return undefined;
  let value = 0;
  for (const part of parts) {
    // Leading zeros are refused, since some programs read such a number as octal.
    if (!/^(0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return undefined;
    value = value * 256 + Number(part);
  }
  return value;
}

/** A number as an address. */
function formatIpv4(value: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256).join('.');
}

/** Parses `10.0.0.0/8` or `2001:db8::/64`; undefined if it is malformed. */
export function parseCidr(text: string): Cidr | undefined {
  const [address = '', length = '', ...rest] = text.split('/');
  const family = isIP(address);
  if (family === 0 || rest.length > 0 || !/^\d+$/.test(length)) return undefined;
  const bits = Number(length);
  return bits <= (family === 4 ? 32 : 128) ? { address, bits } : undefined;
}

/** The part of `10.0.0.1/8` before the prefix length, unchecked. */
export function cidrAddress(text: string): string {
  return text.split('/')[0] ?? text;
}

/** A valid address in the form of RFC 5952, which URLs use as well; without a zone (`%eth0`). */
export function canonicalIp(address: string): string {
  if (!isIPv6(address)) return address;
  return new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1);
}

/** True for an IPv4-mapped IPv6 address in any spelling: `::ffff:10.0.0.1`. */
export function isIpv4Mapped(address: string): boolean {
  return /^::ffff:[^:]+:[^:]+$/.test(canonicalIp(address));
}

/** As `canonicalIp`, with an IPv4-mapped address as the IPv4 address that it stands for. */
export function unmappedIp(address: string): string {
  const canonical = canonicalIp(address);
  if (!isIpv4Mapped(canonical)) return canonical;
  const [high = 0, low = 0] = canonical
    .split(':')
    .slice(-2)
    .map((group) => Number.parseInt(group, 16));
  return formatIpv4(high * 2 ** 16 + low);
}

/** True if the block's address has a bit set beyond the prefix. */
export function hasHostBits({ address, bits }: Cidr): boolean {
  const ipv4 = parseIpv4(address);
  if (ipv4 !== undefined) return ipv4 % 2 ** (32 - bits) !== 0;
  return BigInt.asUintN(128 - bits, ipv6Value(address)) !== 0n;
}

function ipv6Value(address: string): bigint {
  const [front = [], back = []] = canonicalIp(address)
    .split('::')
    .map((part) => part.split(':').filter((group) => group !== ''));
  const zeros = Array<string>(8 - front.length - back.length).fill('0');
  return BigInt(
    `0x${[...front, ...zeros, ...back].map((group) => group.padStart(4, '0')).join('')}`,
  );
}

/** The port that `text` gives in decimal digits, 1 to 65535; otherwise undefined. */
export function parsePort(text: string): number | undefined {
  if (!/^\d{1,5}$/.test(text)) return undefined;
  const port = Number(text);
  return port >= 1 && port <= 65_535 ? port : undefined;
}
