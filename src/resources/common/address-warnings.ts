/**
 * Warnings about addresses and CIDR blocks that programs read in different ways (KEP-4858). Upstream
 * refuses most of them; here they stay valid, since release 0.4.0 accepted them.
 */

import { isIP } from 'node:net';
import {
  canonicalIp,
  formatRange,
  hasHostBits,
  hostCidr,
  isIpv4Mapped,
  parseCidr,
  parseRange,
  unmappedIp,
} from '../../lib/ip.ts';

/** The bits of `::ffff:0:0/96`. */
const MAPPED_PREFIX_BITS = 96;

/**
 * Warns about a non-standard spelling of an IP address. Text that is no address gets no warning.
 */
export function ipWarnings(address: string | undefined = '', field: string): string[] {
  const decimal = address.replace(/^\d+(\.\d+){3}$/, (all) => all.split('.').map(Number).join('.'));
  if (isIP(decimal) === 0) return [];
  const standard = unmappedIp(decimal);
  if (standard === address) return [];
  return decimal !== address || isIpv4Mapped(address)
    ? [`${field}: non-standard IP address "${address}" is invalid: use "${standard}"`]
    : [
        `${field}: IPv6 address "${address}" should be in RFC 5952 canonical format ("${standard}")`,
      ];
}

/** Warns about an ambiguous or non-standard CIDR block. Text that is no block gets no warning. */
export function cidrWarnings(block: string | undefined = '', field: string): string[] {
  const cidr = parseCidr(block);
  if (cidr === undefined) return [];
  const isMapped = isIpv4Mapped(cidr.address) && cidr.bits >= MAPPED_PREFIX_BITS;
  const address = isMapped ? unmappedIp(cidr.address) : canonicalIp(cidr.address);
  const range = parseRange(`${address}/${cidr.bits - (isMapped ? MAPPED_PREFIX_BITS : 0)}`);
  const standard = range && formatRange(range);
  if (standard === undefined || standard === block) return [];
  const warnings = [
    ...(hasHostBits(cidr)
      ? [
          `CIDR value "${block}" is ambiguous in this context (should be "${standard}" or "${hostCidr(address)}"?)`,
        ]
      : []),
    ...(isMapped || /\/0\d/.test(block)
      ? [`non-standard CIDR value "${block}" is invalid: use "${standard}"`]
      : []),
  ];
  const spelling = `IPv6 CIDR value "${block}" should be in RFC 5952 canonical format ("${standard}")`;
  return (warnings.length > 0 ? warnings : [spelling]).map((text) => `${field}: ${text}`);
}
