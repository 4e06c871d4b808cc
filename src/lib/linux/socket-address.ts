/** IP addresses in the forms that system calls take. */

import { SkeinError } from '../errors.ts';
import { ADDRESS_BITS, familyOf, parseIp } from '../ip.ts';

/** AF_INET and AF_INET6. */
export const ADDRESS_FAMILY = { IPv4: 2, IPv6: 10 } as const;

/** The 4 or 16 bytes of an address. Throws network-failed for any other text. */
export function addressBytes(address: string): Buffer {
  const value = parseIp(address);
  if (value === undefined) throw new SkeinError('network-failed', `${address} is no IP address`);
  return Buffer.from(value.toString(16).padStart(ADDRESS_BITS[familyOf(address)] / 4, '0'), 'hex');
}

/** A `sockaddr_in` or `sockaddr_in6`. */
export function socketAddress(address: string, port: number): Buffer {
  const family = familyOf(address);
  const [size, offset] = family === 'IPv4' ? [16, 4] : [28, 8];
  const bytes = Buffer.alloc(size);
  bytes.writeUInt16LE(ADDRESS_FAMILY[family], 0);
  bytes.writeUInt16BE(port, 2);
  addressBytes(address).copy(bytes, offset);
  return bytes;
}
