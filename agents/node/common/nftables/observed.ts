/**
 * Parses a listing of a table, and compares it with the desired state. Pure; the generators yield
 * for time slicing.
 */

import { canonicalIp } from '../../../../src/lib/ip.ts';
import type { NftListing, NftObject } from './port.ts';
import type { Fragment } from './table.ts';

export type ObservedTable = {
  /** Rules per chain, base chains included. */
  readonly chains: ReadonlyMap<string, number>;
  /** Sets and maps by name. */
  readonly sets: ReadonlySet<string>;
  /**
   * `<map> <key>` to its value; undefined for elements of sets. Dynamic sets are omitted.
   */
  readonly elements: ReadonlyMap<string, string | undefined>;
};

/** The table as nft's JSON shows it. */
export function* observeTable({ nftables }: NftListing): Generator<void, ObservedTable> {
  const chains = new Map<string, number>();
  const sets = new Set<string>();
  const elements = new Map<string, string | undefined>();
  for (const object of nftables) {
    yield;
    const chain = object['chain']?.['name'];
    if (typeof chain === 'string') chains.set(chain, chains.get(chain) ?? 0);
    const ruled = object['rule']?.['chain'];
    if (typeof ruled === 'string') chains.set(ruled, (chains.get(ruled) ?? 0) + 1);
    const set = object['map'] ?? object['set'];
    const name = set?.['name'];
    if (typeof name !== 'string') continue;
    sets.add(name);
    if (isDynamic(set?.['flags'])) continue;
    const listed: unknown = set?.['elem'];
    for (const element of Array.isArray(listed) ? (listed as unknown[]) : []) {
      const [key, value] = isMap(object) ? (element as [unknown, unknown]) : [element, undefined];
      elements.set(`${name} ${textOf(key)}`, value === undefined ? undefined : textOf(value));
      yield;
    }
  }
  return { chains, sets, elements };
}

/**
 * True for a set that rules fill from packets. For such a set nft 1.0.6 lists only the flag
 * `timeout`.
 */
const isDynamic = (flags: unknown): boolean => /timeout|dynamic/.test(String(flags));

const isMap = (object: NftObject): boolean => object['map'] !== undefined;

/** A key or value as nft(8) would write it. */
function textOf(value: unknown): string {
  // nft writes the end of some IPv6 addresses with dots.
  if (typeof value === 'string' && value.startsWith('::')) return canonicalIp(value);
  if (typeof value === 'string' || typeof value === 'number') return String(value);
  const [kind = '', operand] = Object.entries(value ?? {})[0] ?? [];
  if (Array.isArray(operand)) return operand.map(textOf).join(kind === 'range' ? '-' : ' . ');
  if (operand === null) return kind; // accept, drop, return
  const { target, addr, len } = (operand ?? {}) as Readonly<Record<string, unknown>>;
  if (kind === 'goto' || kind === 'jump') return `${kind} ${target}`;
  return kind === 'prefix' ? `${addr}/${len}` : JSON.stringify(value);
}

/** Describes the first difference for the log; undefined if there is none. */
export function* tableDifference(
  wanted: Fragment,
  found: ObservedTable,
): Generator<void, string | undefined> {
  for (const { name, rules } of wanted.chains) {
    const there = found.chains.get(name);
    if (there === undefined) return `chain ${name} is missing`;
    if (there !== rules.length)
      return `chain ${name} has ${there} rules instead of ${rules.length}`;
  }
  for (const { name } of wanted.sets) if (!found.sets.has(name)) return `set ${name} is missing`;
  for (const { set, key, value } of wanted.elements) {
    yield;
    const id = `${set} ${key}`;
    if (!found.elements.has(id)) return `element ${id} is missing`;
    if (found.elements.get(id) !== value) return `element ${id} leads elsewhere`;
  }
  if (found.chains.size > wanted.chains.length) return 'a chain is not ours';
  return found.elements.size > wanted.elements.length ? 'an element is not ours' : undefined;
}
