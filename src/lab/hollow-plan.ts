/** The names, addresses, zones and processes of a lab's hollow workers, by their numbers from 1. Pure. */

import { SkeinError } from '../lib/errors.ts';
import { nthAddress } from '../lib/ip.ts';
import { HOLLOW_PREFIX, type HollowSpec } from './hollow/protocol.ts';

export type HollowSize = { readonly nodes: number; readonly zones: number };

/** The workers' addresses. They are routed only within a lab, so all labs use the same range. */
export const HOLLOW_CIDR = '10.78.0.0/20';
const HOLLOW_NODES_MAX = 2000;
const ZONES_MAX = 26;
/**
 * The workers of a process share one event loop. With more of them, a burst of work would delay
 * their answers until the replicas consider them dead.
 */
const WORKERS_PER_PROCESS = 250;

/**
 * Throws config-invalid if the size is out of range, or cannot be reached from the lab's current
 * size `had`: workers can only be added, and the number of zones is fixed.
 */
export function checkHollowSize({ nodes, zones }: HollowSize, had: HollowSize | undefined): void {
  const refuse = (text: string) => new SkeinError('config-invalid', text);
  if (nodes < 1 || nodes > HOLLOW_NODES_MAX) {
    throw refuse(`--nodes: must be a whole number from 1 to ${HOLLOW_NODES_MAX}, got ${nodes}`);
  }
  if (zones < 1 || zones > ZONES_MAX) {
    throw refuse(`--zones: must be a whole number from 1 to ${ZONES_MAX}, got ${zones}`);
  }
  if (had === undefined) return;
  if (nodes < had.nodes) {
    throw refuse(`--nodes: the lab has ${had.nodes} hollow workers; for fewer, start a new lab`);
  }
  if (zones !== had.zones) {
    throw refuse(`--zones: the lab has ${had.zones} zones; for other ones, start a new lab`);
  }
}

export const hollowName = (n: number): string => `${HOLLOW_PREFIX}${n}`;
const hollowAddress = (n: number): string => nthAddress(HOLLOW_CIDR, n);
/** The number of the process that runs worker `n`. Both count from 1. */
export const processOf = (n: number): number => Math.ceil(n / WORKERS_PER_PROCESS);

export function hollowSpec(n: number, { zones }: HollowSize): HollowSpec {
  return { name: hollowName(n), address: hollowAddress(n), zone: zoneName((n - 1) % zones) };
}

/**
 * The workers that `words` name: `hollow7`, `hollow1-100`, `zone-b` or `all`. Throws config-invalid
 * for a word that names none.
 */
export function selectHollow(words: readonly string[], size: HollowSize): number[] {
  const all = Array.from({ length: size.nodes }, (_, at) => at + 1);
  const selected = words.flatMap((word) => {
    const [, first, last = first] = /^hollow([1-9]\d*)(?:-([1-9]\d*))?$/.exec(word) ?? [];
    const named =
      Number(last) <= size.nodes
        ? all.slice(Number(first) - 1, Number(last))
        : all.filter((n) => word === 'all' || word === hollowSpec(n, size).zone);
    if (named.length > 0) return named;
    const zones = `${zoneName(0)} to ${zoneName(Math.min(size.zones, size.nodes) - 1)}`;
    throw new SkeinError(
      'config-invalid',
      `"${word}" names no hollow worker; use hollow1 to hollow${size.nodes}, a range such as hollow1-${size.nodes}, ${zones}, or all`,
    );
  });
  return [...new Set(selected)];
}

/**
 * The nftables rules for the hollow workers' namespace that drop all packets from and to the
 * workers in `cut`.
 */
export function hollowCutRuleset(cut: readonly number[]): string {
  const listed = cut.length === 0 ? '' : `elements = { ${cut.map(hollowAddress).join(', ')} }`;
  return `table ip skein_lab
delete table ip skein_lab
table ip skein_lab {
  set cut { type ipv4_addr; ${listed} }
  chain input { type filter hook input priority 0; ip daddr @cut drop; }
  chain output { type filter hook output priority 0; ip saddr @cut drop; }
}
`;
}

const zoneName = (index: number): string => `zone-${String.fromCharCode(97 + index)}`;
