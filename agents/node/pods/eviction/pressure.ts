/**
 * Derives node pressure conditions and due thresholds from the eviction signals, the time and the
 * previous state. Pure.
 */

import { levelIn, type Signal, type Threshold } from './thresholds.ts';

/** In bytes, inodes or processes. */
export type Observation = { readonly available: number; readonly capacity: number };
export type Observations = ReadonlyMap<Signal, Observation>;

/** Conditions of the node. */
const PRESSURES = ['MemoryPressure', 'DiskPressure', 'PIDPressure'] as const;
export type Pressure = (typeof PRESSURES)[number];

/** The starved resource, as messages name it. */
export type Starved = 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';

/** The state between two syncs. */
export type PressureHistory = {
  /** Since when each threshold has been met, by the clock of `assess`. */
  readonly metSinceMs: ReadonlyMap<Threshold, number>;
  /** Thresholds whose grace period is over: they hold until their minimum reclaim is free. */
  readonly due: readonly Threshold[];
  readonly pressureSeenMs: ReadonlyMap<Pressure, number>;
};

export type Assessment = {
  readonly history: PressureHistory;
  /** Conditions observed within the pressure transition period. */
  readonly pressures: readonly Pressure[];
  /** Thresholds that require an eviction now, memory first. */
  readonly due: readonly Threshold[];
};

export const NO_HISTORY: PressureHistory = {
  metSinceMs: new Map(),
  due: [],
  pressureSeenMs: new Map(),
};

const ABOUT: Readonly<Record<Signal, { readonly pressure: Pressure; readonly starved: Starved }>> =
  {
    'memory.available': { pressure: 'MemoryPressure', starved: 'memory' },
    'allocatableMemory.available': { pressure: 'MemoryPressure', starved: 'memory' },
    'nodefs.available': { pressure: 'DiskPressure', starved: 'ephemeral-storage' },
    'imagefs.available': { pressure: 'DiskPressure', starved: 'ephemeral-storage' },
    'nodefs.inodesFree': { pressure: 'DiskPressure', starved: 'inodes' },
    'imagefs.inodesFree': { pressure: 'DiskPressure', starved: 'inodes' },
    'pid.available': { pressure: 'PIDPressure', starved: 'pids' },
  };
/** Memory within this factor of its threshold is checked more often. */
const NEAR = 2;

export function starvedOf({ signal }: Threshold): Starved {
  return ABOUT[signal].starved;
}

/** Evaluates one set of observations. `nowMs` must be monotonic. */
export function assess(
  thresholds: readonly Threshold[],
  observations: Observations,
  before: PressureHistory,
  { nowMs, transitionMs }: { readonly nowMs: number; readonly transitionMs: number },
): Assessment {
  const met = thresholds.filter(
    (one) =>
      isMet(one, observations) || (before.due.includes(one) && isUnresolved(one, observations)),
  );
  const metSinceMs = new Map(met.map((one) => [one, before.metSinceMs.get(one) ?? nowMs]));
  const pressureSeenMs = new Map(before.pressureSeenMs);
  for (const { signal } of met) pressureSeenMs.set(ABOUT[signal].pressure, nowMs);
  const due = met.filter((one) => nowMs - (metSinceMs.get(one) ?? nowMs) >= one.graceMs);
  const pressures = PRESSURES.filter((one) => {
    const seenMs = pressureSeenMs.get(one);
    return seenMs !== undefined && (seenMs === nowMs || nowMs - seenMs < transitionMs);
  });
  return { history: { metSinceMs, due, pressureSeenMs }, pressures, due: memoryFirst(due) };
}

/** True if no threshold is met, including its minimum reclaim. */
export function isRelieved(thresholds: readonly Threshold[], observations: Observations): boolean {
  return !thresholds.some((one) => isUnresolved(one, observations));
}

/** True if memory is close to a threshold. Disks fill more slowly, and do not count. */
export function isNear(thresholds: readonly Threshold[], observations: Observations): boolean {
  return thresholds.some((one) => {
    const seen = observations.get(one.signal);
    if (seen === undefined || starvedOf(one) !== 'memory') return false;
    return seen.available < levelIn(one.level, seen.capacity) * NEAR;
  });
}

function isMet({ signal, level }: Threshold, observations: Observations): boolean {
  const seen = observations.get(signal);
  return seen !== undefined && seen.available < levelIn(level, seen.capacity);
}

function isUnresolved({ signal, level, reclaim }: Threshold, observations: Observations): boolean {
  const seen = observations.get(signal);
  if (seen === undefined) return false;
  const more = reclaim === undefined ? 0 : levelIn(reclaim, seen.capacity);
  return seen.available < levelIn(level, seen.capacity) + more;
}

function memoryFirst(due: readonly Threshold[]): readonly Threshold[] {
  const isMemory = (one: Threshold) => starvedOf(one) === 'memory';
  return [...due.filter(isMemory), ...due.filter((one) => !isMemory(one))];
}
