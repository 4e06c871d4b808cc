/**
 * Allocator of cluster IPs and node ports. An allocation is a key of its own, written in the same
 * transaction as the Service: no repair loop is needed, since a number cannot be allocated without
 * its Service, nor twice.
 */

import type { PortRange } from '../../contracts/cluster-addresses.ts';
import { SkeinError } from '../../lib/errors.ts';
import { formatIp, type IpRange, parseRange } from '../../lib/ip.ts';
import { internalKey } from '../../store/keys.ts';
import type { Key } from '../../store/types.ts';
import { claimIpAddress, releaseIpAddress } from './ip-addresses.ts';
import type { AdmissionRequest } from './types.ts';

/** A range of numbers: its keys, bounds, and the start of dynamic allocation. */
export type Pool = {
  readonly name: 'cluster-ip' | 'node-port';
  readonly first: number;
  readonly last: number;
  readonly dynamicFirst: number;
  /** Numbers of the range that cannot be allocated. Default none. */
  readonly reserved?: (value: number) => boolean;
  /** Numbers that are allocated only on request. Default none. */
  readonly staticOnly?: readonly number[];
  /** Spans of numbers, both ends included, that are drawn only when no other is free. Default none. */
  readonly avoided?: readonly { readonly first: number; readonly last: number }[];
  /** The most numbers that one search tries. Default: all. */
  readonly triesMax?: number;
  /** The number's text in keys. */
  format(value: number): string;
};

export type Taken = 'taken' | 'reserved' | 'out-of-range' | 'ok';

/** The cluster IPs of one family; its numbers are offsets in `range`. */
export type AddressPool = Pool & { readonly cidr: string; readonly range: IpRange };

/** The offsets of the Services `kubernetes` and `kube-dns`. */
const WELL_KNOWN_OFFSETS = [1, 10];
const STATIC_MIN = 16;
const STATIC_MAX = 256;
const POOL_SIZE_MAX = 2 ** 24;

/** The internal key of one number. */
function allocationKey(pool: Pool['name'], text: string): Key {
  return internalKey('allocations', `${pool}-${text}`);
}

/** The internal key of a node port; its value names the Service that holds it. */
export function nodePortKey(port: number): Key {
  return allocationKey('node-port', String(port));
}

/** The range from which new node ports come. */
export function nodePortRangeOf({ settings }: AdmissionRequest['verbs']): PortRange {
  return settings.clusterAddresses().nodePorts ?? settings.nodePorts;
}

/** Allocates `value` in the request's transaction. */
export function take(request: AdmissionRequest, pool: Pool, value: number): Taken {
  if (value < pool.first || value > pool.last) return 'out-of-range';
  if (pool.reserved?.(value)) return 'reserved';
  return takeNamed(request, pool.name, pool.format(value));
}

/** Allocates a port or a canonical address in the request's transaction, whatever range it is of. */
export function takeNamed(
  request: AdmissionRequest,
  pool: Pool['name'],
  text: string,
): 'taken' | 'ok' {
  const key = allocationKey(pool, text);
  if (request.verbs.store.get(key) !== undefined || isPlanned(request, key)) return 'taken';
  if (pool === 'cluster-ip' && !claimIpAddress(request, text)) return 'taken';
  const { namespace, name, uid } = request.object.metadata;
  const holder = Buffer.from(JSON.stringify({ namespace, name, uid }), 'utf8');
  request.checks.push({ key, is: 'absent' });
  request.operations.push({ op: 'put', key, value: holder, revisionOffset: -1 });
  return 'ok';
}

/**
 * Allocates a free number, from the dynamic part of the range while it has any; undefined if all
 * are taken.
 */
export function takeAny(request: AdmissionRequest, pool: Pool): number | undefined {
  const upper = takePreferred(request, pool);
  const value = upper ?? draw(request, pool, pool.first, pool.dynamicFirst - 1);
  return value ?? (pool.avoided?.length ? takeAny(request, { ...pool, avoided: [] }) : undefined);
}

/** As `takeAny`, but only from the dynamic part, and outside the avoided spans. */
export function takePreferred(request: AdmissionRequest, pool: Pool): number | undefined {
  return draw(request, pool, pool.dynamicFirst, pool.last);
}

/** Releases a port or a canonical address, if the request's object holds it. */
export function release(request: AdmissionRequest, pool: Pool['name'], text: string): void {
  const key = allocationKey(pool, text);
  const held = request.verbs.store.get(key);
  if (held === undefined) return;
  const holder = held.object as { readonly uid?: string };
  if (holder.uid !== request.object.metadata.uid) return;
  request.operations.push({ op: 'delete', key });
  if (pool === 'cluster-ip') releaseIpAddress(request, text);
}

function draw(
  request: AdmissionRequest,
  pool: Pool,
  first: number,
  last: number,
): number | undefined {
  const size = last - first + 1;
  if (size <= 0) return undefined;
  const offset = request.verbs.random.int(0, size - 1);
  let triesLeft = pool.triesMax ?? size;
  for (let step = 0; step < size && triesLeft-- > 0; step++) {
    const value = first + ((offset + step) % size);
    if (pool.staticOnly?.includes(value)) continue;
    const span = pool.avoided?.find((one) => one.first <= value && value <= one.last);
    if (span) step += Math.min(span.last, last) - value;
    else if (take(request, pool, value) === 'ok') return value;
  }
  return undefined;
}

function isPlanned(request: AdmissionRequest, key: Key): boolean {
  return request.operations.some((operation) => operation.key === key);
}

/**
 * The pool of a Service range; its low band is for addresses that users choose (KEP-3070). Throws
 * config-invalid if the range is malformed, too small or too large.
 */
export function addressPool(cidr: string): AddressPool {
  const range = parseRange(cidr);
  if (range === undefined || range.size < 4 || range.size > POOL_SIZE_MAX) {
    throw new SkeinError('config-invalid', `a service range has 4 to 2^24 addresses, got ${cidr}`);
  }
  return { ...poolOf(cidr, range), staticOnly: WELL_KNOWN_OFFSETS };
}

/**
 * The pool for one CIDR of an additional ServiceCIDR; undefined if the CIDR is malformed. Of a huge
 * range, only the first 2^24 addresses are used.
 */
export function furtherPool(cidr: string): AddressPool | undefined {
  const range = parseRange(cidr);
  return range && poolOf(cidr, range);
}

function poolOf(cidr: string, range: IpRange): AddressPool {
  const size = Math.min(Number(range.size), POOL_SIZE_MAX);
  const band = Math.min(Math.max(STATIC_MIN, Math.floor(size / 16)), STATIC_MAX);
  // IPv6 has no broadcast address.
  const last = size - (range.family === 'IPv4' ? 2 : 1);
  return {
    name: 'cluster-ip',
    cidr,
    range,
    first: 1,
    last,
    dynamicFirst: Math.min(band + 1, last),
    format: (offset) => formatIp(range.family, range.first + BigInt(offset)),
  };
}
