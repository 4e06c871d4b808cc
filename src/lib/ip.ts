/**
 * IP addresses and CIDR blocks: IPv4 as numbers, for allocation and routing, and both families as
 * text, for validation. `isIP` of node:net decides whether a text is an address.
 */

import { BlockList, isIP, isIPv6 } from 'node:net';

/** A CIDR block of either family; `address` as written, with any host bits. */
export type Cidr = { readonly address: string; readonly bits: number };

/** `10.244.0.0/16`: its first address, and how many it has. */
export type Ipv4Range = { readonly first: number; readonly size: number; readonly bits: number };

/** An address as a number; undefined if the text is malformed. */
export function parseIpv4(text: string): number | undefined {
  const parts = text.split('.');
  if (parts.length !== 4) return undefined;
  let value = 0;
  for (const part of parts) {
    // A zero in front makes it octal to some programs.
    if (!/^(0|[1-9]\d{0,2})$/.test(part) || Number(part) > 255) return undefined;
    value = value * 256 + Number(part);
  }
  return value;
}

/** A number as an address. */
export function formatIpv4(value: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256).join('.');
}

/** The range that `cidr` lies in or is; undefined if it is malformed. */
export function parseIpv4Range(cidr: string): Ipv4Range | undefined {
  const [, address = '', length = ''] = /^([\d.]+)\/(\d{1,2})$/.exec(cidr) ?? [];
  const value = parseIpv4(address);
  const bits = Number(length);
  if (value === undefined || bits > 32) return undefined;
  const size = 2 ** (32 - bits);
  return { first: value - (value % size), size, bits };
}

/** True if `address` lies in `cidr`, which may be a single address; false if either is malformed. */
export function containsIpv4(cidr: string, address: string): boolean {
  const range = parseIpv4Range(cidr.includes('/') ? cidr : `${cidr}/32`);
  const value = parseIpv4(address);
  if (range === undefined || value === undefined) return false;
  return value >= range.first && value < range.first + range.size;
}

/** True if two ranges share an address. */
export function overlapIpv4(one: string, other: string): boolean {
  const [a, b] = [parseIpv4Range(one), parseIpv4Range(other)];
  if (a === undefined || b === undefined) return false;
  return a.first < b.first + b.size && b.first < a.first + a.size;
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

/** True if a valid address lies in the block; never across families. */
export function containsIp(block: Cidr, address: string): boolean {
  if (isIP(address) !== isIP(block.address)) return false;
  const family = isIPv6(address) ? 'ipv6' : 'ipv4';
  const list = new BlockList();
  list.addSubnet(block.address, block.bits, family);
  return list.check(address, family);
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
