/** Node capacity and allocatable. Pure. */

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

/** The amounts subtracted from capacity. */
export type Reservations = {
  readonly kubeReserved: ResourceTexts;
  readonly systemReserved: ResourceTexts;
  /** The hard eviction thresholds. */
  readonly eviction: ResourceTexts;
  /** See `runtimeReserveBytes`. Default 0. */
  readonly runtimeBytes?: number;
};

type FixedReserves = Pick<Reservations, 'kubeReserved' | 'systemReserved'>;

/** The kubelet's default. */
const PODS_MAX = 110;
const HUGE_PAGES = 'hugepages-';
const HUGE_PAGE_SIZES = ['1Gi', '2Mi'];
const MEMORY = 'memory';
/** Can be reserved, but is not part of the Node's capacity. */
const PID = 'pid';

const MIB = 1024 * 1024;
/**
 * Memory per pod: the shims of a sandbox and one container, and their share of dockerd and
 * containerd.
 */
const RUNTIME_POD_MIB = 9;
/**
 * The runtime's reserve is at most this share of memory. Even small pods use three times what
 * Docker needs for them, so a small node runs out of memory before it reaches `podsMax`.
 */
const RUNTIME_SHARE_MAX = 1 / 4;

/** status.capacity, without extended resources. */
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

/** status.allocatable: capacity minus reservations. Huge pages are subtracted from memory. */
export function allocatableOf(capacity: Amounts, reserved: Reservations): Amounts {
  const runtime = new Map([[MEMORY, kibibytes(reserved.runtimeBytes ?? 0)]]);
  const unenforced = addAmounts(readAmounts(reserved.eviction), runtime);
  return subtractReserved(capacity, addAmounts(totalReserved(reserved), unenforced));
}

/**
 * The limits of the cgroup of all pods. Eviction thresholds are not subtracted, so that eviction
 * acts before the OOM killer. Nor is the runtime's reserve, which a few large pods leave unused.
 */
export function nodeGroupLimits(facts: NodeFacts, reserved: Reservations): GroupLimits {
  const left = subtractReserved(capacityOf(facts), totalReserved(reserved));
  const pids = totalReserved(reserved).get(PID);
  return {
    cpuShares: cpuSharesOf(milliOf(left.get('cpu') ?? ZERO)),
    memoryBytes: unitsOf(left.get(MEMORY) ?? ZERO),
    pidsMax: pids === undefined ? 0 : Math.max(1, facts.pidsMax - unitsOf(pids)),
  };
}

/**
 * The bytes that Docker uses outside the pods' cgroups. Counts `podsMax` pods, or fewer if the
 * memory left after the other reserves has no room for that many.
 */
export function runtimeReserveBytes(
  memoryBytes: number,
  reserved: FixedReserves,
  podsMax = PODS_MAX,
): number {
  const reservedBytes = unitsOf(totalReserved(reserved).get(MEMORY) ?? ZERO);
  const roomMib = Math.max(0, memoryBytes - reservedBytes) / MIB;
  const pods = Math.min(podsMax, Math.floor((roomMib * RUNTIME_SHARE_MAX) / RUNTIME_POD_MIB));
  return pods * RUNTIME_POD_MIB * MIB;
}

function totalReserved({ kubeReserved, systemReserved }: FixedReserves): Amounts {
  return addAmounts(readAmounts(kubeReserved), readAmounts(systemReserved));
}

function subtractReserved(capacity: Amounts, reservedAmounts: Amounts): Amounts {
  const left = new Map(capacity);
  const take = (name: string, amount: Quantity) => {
    const present = left.get(name);
    if (present === undefined) return;
    const rest = subtractQuantities(present, amount);
    left.set(name, rest.nanos < 0n ? ZERO : rest);
  };
  for (const [name, amount] of reservedAmounts) take(name, amount);
  for (const [name, amount] of capacity) if (name.startsWith(HUGE_PAGES)) take(MEMORY, amount);
  return left;
}

function kibibytes(bytes: number): Quantity {
  return quantityFromUnits(Math.floor(bytes / 1024) * 1024, 'BinarySI');
}

/** The extended resources that were patched into the Node's capacity. */
export function extendedResources(current: ResourceTexts | undefined, own: Amounts): ResourceTexts {
  const extended = Object.entries(current ?? {}).filter(([name]) => !own.has(name));
  return Object.fromEntries(extended.map(([name, text]) => [name, canonical(text)]));
}

function canonical(text: string): string {
  return formatQuantity(readAmounts({ text }).get('text') ?? ZERO);
}
