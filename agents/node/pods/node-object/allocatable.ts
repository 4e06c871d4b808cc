/** What a node has, and what of it pods may have: capacity without what is reserved. Pure. */

import { type Amounts, addAmounts, readAmounts } from '../../../../src/resources/common/amounts.ts';
import {
  formatQuantity,
  milliOf,
  type Quantity,
  quantityFromUnits,
  subtractQuantities,
  unitsOf,
  ZERO,
} from '../../../../src/resources/common/quantity.ts';
import type { GroupLimits } from '../cgroups/limits.ts';
import { cpuSharesOf } from '../common/resources.ts';
import type { NodeFacts } from './facts.ts';

/** Quantities by resource: cpu, memory, ephemeral-storage, pid. */
export type ResourceTexts = Readonly<Record<string, string>>;

/** Set aside, added up: for Skein and Docker, for the rest of the system, and for the thresholds of eviction. */
export type Reservations = {
  readonly kubeReserved: ResourceTexts;
  readonly systemReserved: ResourceTexts;
  /** What the hard thresholds keep free. */
  readonly eviction: ResourceTexts;
};

const PODS_MAX = 110;
const HUGE_PAGES = 'hugepages-';
const HUGE_PAGE_SIZES = ['1Gi', '2Mi'];
const MEMORY = 'memory';
/** Processes are reserved by this name; a node shows no such resource. */
const PID = 'pid';

/** The node's own resources. */
export function capacityOf(facts: NodeFacts, podsMax = PODS_MAX): Amounts {
  const { hugePages } = facts;
  const sizes = new Set([...HUGE_PAGE_SIZES, ...Object.keys(hugePages)]);
  return new Map([
    ['cpu', quantityFromUnits(facts.cpus, 'DecimalSI')],
    [MEMORY, kibibytes(facts.memoryBytes)],
    ['pods', quantityFromUnits(podsMax, 'DecimalSI')],
    ['ephemeral-storage', kibibytes(facts.diskBytes)],
    ...[...sizes].map((size): [string, Quantity] => [
      `${HUGE_PAGES}${size}`,
      quantityFromUnits(hugePages[size] ?? 0, 'BinarySI'),
    ]),
  ]);
}

/** What is left for pods. Huge pages are taken from memory: whoever asks for memory does not get them. */
export function allocatableOf(capacity: Amounts, reserved: Reservations): Amounts {
  const aside = addAmounts(held(reserved), readAmounts(reserved.eviction));
  return less(capacity, aside);
}

/**
 * Limits of the group of all pods. The thresholds of eviction are not taken off: pods that come near the end of the
 * memory are to be evicted by rank, not ended by the kernel.
 */
export function nodeGroupLimits(facts: NodeFacts, reserved: Reservations): GroupLimits {
  const left = less(capacityOf(facts), held(reserved));
  const pids = held(reserved).get(PID);
  return {
    cpuShares: cpuSharesOf(milliOf(left.get('cpu') ?? ZERO)),
    memoryBytes: unitsOf(left.get(MEMORY) ?? ZERO),
    pidsMax: pids === undefined ? 0 : Math.max(1, facts.pidsMax - unitsOf(pids)),
  };
}

function held({ kubeReserved, systemReserved }: Reservations): Amounts {
  return addAmounts(readAmounts(kubeReserved), readAmounts(systemReserved));
}

function less(capacity: Amounts, aside: Amounts): Amounts {
  const left = new Map(capacity);
  const take = (name: string, amount: Quantity) => {
    const present = left.get(name);
    if (present === undefined) return;
    const rest = subtractQuantities(present, amount);
    left.set(name, rest.nanos < 0n ? ZERO : rest);
  };
  for (const [name, amount] of aside) take(name, amount);
  for (const [name, amount] of capacity) if (name.startsWith(HUGE_PAGES)) take(MEMORY, amount);
  return left;
}

function kibibytes(bytes: number): Quantity {
  return quantityFromUnits(Math.floor(bytes / 1024) * 1024, 'BinarySI');
}

/** Resources that the API shows for the node and that are none of its own: someone gave them to it by hand. */
export function extendedResources(shown: ResourceTexts | undefined, own: Amounts): ResourceTexts {
  const given = Object.entries(shown ?? {}).filter(([name]) => !own.has(name));
  return Object.fromEntries(given.map(([name, text]) => [name, canonical(text)]));
}

function canonical(text: string): string {
  return formatQuantity(readAmounts({ text }).get('text') ?? ZERO);
}
