/**
 * Allocator of cluster IPs and node ports. An allocation is a key of its own, written in the same
 * transaction as the Service: no repair loop is needed, since a number cannot be allocated without
 * its Service, nor twice.
 */

import { SkeinError } from '../../lib/errors.ts';
import { parseIpv4Range } from '../../lib/ip.ts';
import { internalKey } from '../../store/keys.ts';
import type { Key } from '../../store/types.ts';
import type { AdmissionRequest } from './types.ts';

/** A range of numbers: its keys, bounds, and the start of dynamic allocation. */
export type Pool = {
  readonly name: 'cluster-ip' | 'node-port';
  readonly first: number;
  readonly last: number;
  readonly dynamicFirst: number;
  /** Numbers of the range that cannot be allocated. Default none. */
  readonly reserved?: (value: number) => boolean;
  /** The number's text in keys. */
  format(value: number): string;
};

export type Taken = 'taken' | 'reserved' | 'out-of-range' | 'ok';

export type IpRange = {
  readonly cidr: string;
  /** First and last address: excludes the network's and the broadcast address. */
  readonly first: number;
  readonly last: number;
  /** First address of the dynamic part; those below are for addresses that users choose. */
  readonly dynamicFirst: number;
};

const STATIC_MIN = 16;
const STATIC_MAX = 256;

/** The internal key of one number. */
function allocationKey(pool: Pick<Pool, 'name' | 'format'>, value: number): Key {
  return internalKey('allocations', `${pool.name}-${pool.format(value)}`);
}

/** The internal key of a node port; its value names the Service that holds it. */
export function nodePortKey(port: number): Key {
  return allocationKey({ name: 'node-port', format: String }, port);
}

/** Allocates `value` in the request's transaction. */
export function take(request: AdmissionRequest, pool: Pool, value: number): Taken {
  if (value < pool.first || value > pool.last) return 'out-of-range';
  if (pool.reserved?.(value)) return 'reserved';
  const key = allocationKey(pool, value);
  if (request.verbs.store.get(key) !== undefined || isPlanned(request, key)) return 'taken';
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
  const upper = draw(request, pool, pool.dynamicFirst, pool.last);
  return upper ?? draw(request, pool, pool.first, pool.dynamicFirst - 1);
}

/** Releases `value`, if the request's object holds it. */
export function release(request: AdmissionRequest, pool: Pool, value: number): void {
  const key = allocationKey(pool, value);
  const held = request.verbs.store.get(key);
  if (held === undefined) return;
  const holder = held.object as { readonly uid?: string };
  if (holder.uid !== request.object.metadata.uid) return;
  request.operations.push({ op: 'delete', key });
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
  for (let step = 0; step < size; step++) {
    const value = first + ((offset + step) % size);
    if (take(request, pool, value) === 'ok') return value;
  }
  return undefined;
}

function isPlanned(request: AdmissionRequest, key: Key): boolean {
  return request.operations.some((operation) => operation.key === key);
}

/** Parses `10.96.0.0/16`. Throws config-invalid if it is malformed or too small. */
export function parseIpRange(cidr: string): IpRange {
  const range = parseIpv4Range(cidr);
  if (range === undefined || range.bits < 8 || range.bits > 30) {
    throw new SkeinError('config-invalid', `a service range is IPv4/8 to /30, got ${cidr}`);
  }
  const { first: network, size } = range;
  const reserved = Math.min(Math.max(STATIC_MIN, Math.floor(size / 16)), STATIC_MAX);
  const first = network + 1;
  const last = network + size - 2;
  return { cidr, first, last, dynamicFirst: Math.min(network + reserved, last) };
}
