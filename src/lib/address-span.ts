/** Runs of consecutive IP addresses, as address pools and their flag name them. */

import { familyOf, hostCidr, type IpFamily, parseIp, parseRange } from './ip.ts';

/** Both ends are included. */
export type AddressSpan = {
  readonly family: IpFamily;
  readonly first: bigint;
  readonly last: bigint;
};

/** The forms that `parseSpan` reads, for messages. */
export const SPAN_FORMS =
  'an address, a CIDR block or an ascending range such as 192.168.1.240-192.168.1.250';

/** Parses one of SPAN_FORMS; undefined if it is malformed. */
export function parseSpan(text: string): AddressSpan | undefined {
  const [from = '', to, ...rest] = text.split('-');
  if (rest.length > 0 || text.includes('%')) return undefined;
  const family = familyOf(from);
  if (to === undefined) {
    const range = parseRange(from.includes('/') ? from : hostCidr(from));
    return range && { family, first: range.first, last: range.first + range.size - 1n };
  }
  const [first, last] = [parseIp(from), parseIp(to)];
  if (first === undefined || last === undefined || family !== familyOf(to)) return undefined;
  return first <= last ? { family, first, last } : undefined;
}

/** True if two spans share an address. */
export function spansOverlap(one: AddressSpan, other: AddressSpan): boolean {
  return one.family === other.family && one.first <= other.last && other.first <= one.last;
}

/** True if `address` is valid and lies in the span. */
export function spanContains({ family, first, last }: AddressSpan, address: string): boolean {
  const value = familyOf(address) === family ? parseIp(address) : undefined;
  return value !== undefined && value >= first && value <= last;
}
