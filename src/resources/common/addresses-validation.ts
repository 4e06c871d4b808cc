/** Validation of IP addresses and CIDR blocks. */

import { isIP, isIPv6 } from 'node:net';
import { canonicalIp, hasHostBits, isIpv4Mapped, parseCidr, unmappedIp } from '../../lib/ip.ts';
import type { FieldError } from '../types.ts';
import { invalid } from './field-errors.ts';

const LEADING_ZERO = /(^|\.)0\d/;

/**
 * Refuses `address` if it is not an IP address in canonical form. Otherwise two spellings of one
 * address could be used as two different names.
 */
export function validateCanonicalIp(address: string, field: string): FieldError[] {
  if (LEADING_ZERO.test(address)) return [invalid(field, address, 'must not have leading 0s')];
  const errors = validateIp(address, field);
  if (errors.length > 0 || !isIPv6(address)) return errors;
  if (isIpv4Mapped(address)) {
    return [invalid(field, address, 'must not be an IPv4-mapped IPv6 address')];
  }
  return spellingErrors(address, canonicalIp(address), field);
}

/** As `validateCanonicalIp`, for a CIDR block: its address must be the first of the block. */
export function validateCanonicalCidr(block: string, field: string): FieldError[] {
  const [address = '', length = ''] = block.split('/');
  if (LEADING_ZERO.test(address) || /^0\d/.test(length)) {
    return [invalid(field, block, 'must not have leading 0s in IP or prefix length')];
  }
  const errors = validateCidr(block, field);
  if (errors.length > 0) return errors;
  if (hasHostBits({ address, bits: Number(length) })) {
    return [invalid(field, block, 'must not have bits set beyond the prefix length')];
  }
  return isIPv6(address) ? spellingErrors(block, `${canonicalIp(address)}/${length}`, field) : [];
}

/** Refuses `text` if it is not an address with a prefix length, in canonical form. */
export function validateInterfaceAddress(text: string, field: string): FieldError[] {
  const cidr = parseCidr(text);
  if (cidr !== undefined)
    return spellingErrors(text, `${canonicalIp(cidr.address)}/${cidr.bits}`, field);
  const why = 'must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)';
  return [invalid(field, text, why)];
}

function spellingErrors(given: string, wanted: string, field: string): FieldError[] {
  if (given === wanted) return [];
  return [invalid(field, given, `must be in canonical form (${JSON.stringify(wanted)})`)];
}

/** Refuses `address` if it is not an IP address. */
export function validateIp(address: string, field: string): FieldError[] {
  if (isIP(address) !== 0) return [];
  return [invalid(field, address, 'must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)')];
}

/** Refuses `block` if it is not a CIDR block. */
export function validateCidr(block: string, field: string): FieldError[] {
  if (parseCidr(block) !== undefined) return [];
  return [invalid(field, block, 'must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)')];
}

/** Refuses endpoint addresses that are loopback, link-local or unspecified. */
export function specialAddressErrors(address: string, field: string): FieldError[] {
  const ip = unmappedIp(address);
  const text =
    ip === '0.0.0.0' || ip === '::'
      ? `may not be unspecified (${address})`
      : ip.startsWith('127.') || ip === '::1'
        ? 'may not be in the loopback range (127.0.0.0/8, ::1/128)'
        : ip.startsWith('169.254.') || /^fe[89ab]\w:/.test(ip)
          ? 'may not be in the link-local range (169.254.0.0/16, fe80::/10)'
          : ip.startsWith('224.0.0.') || /^ff\w2:/.test(ip)
            ? 'may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)'
            : undefined;
  return text === undefined ? [] : [invalid(field, address, text)];
}
