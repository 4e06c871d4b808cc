/**
 * The settings of eviction, written as for a kubelet: `memory.available<100Mi`, `nodefs.available<10%`. Pure. Readers throw
 * an Error that says what is expected.
 */

import { parseDurationMs } from '../../../../src/lib/duration.ts';
import {
  formatQuantity,
  parseQuantity,
  quantityFromUnits,
  unitsOf,
} from '../../../../src/resources/common/quantity.ts';

/** The eviction signals. allocatableMemory is the free memory of the kubepods cgroup. */
export const SIGNALS = [
  'memory.available',
  'nodefs.available',
  'nodefs.inodesFree',
  'imagefs.available',
  'imagefs.inodesFree',
  'pid.available',
] as const;

export type Signal = (typeof SIGNALS)[number] | 'allocatableMemory.available';

/** Bytes or a number, or a share of the capacity. */
export type Level =
  | { readonly kind: 'units'; readonly units: number }
  | { readonly kind: 'share'; readonly share: number };

export type Threshold = {
  readonly signal: Signal;
  readonly level: Level;
  /** How long the signal must be below the level before pods are evicted; 0: a hard threshold. */
  readonly graceMs: number;
  /** Once met, a threshold stays met until this much more than its level is free. */
  readonly reclaim?: Level;
};

/** The unparsed eviction settings. Each list item is about one signal. */
export type ThresholdTexts = {
  /** `signal<level`. */
  readonly hard: readonly string[];
  readonly soft: readonly string[];
  /** `signal=duration`, one for each soft threshold. */
  readonly softGracePeriod: readonly string[];
  /** `signal=level`. */
  readonly minimumReclaim: readonly string[];
};

const DISK_DEFAULTS = [
  'nodefs.available<10%',
  'nodefs.inodesFree<5%',
  'imagefs.available<15%',
  'imagefs.inodesFree<5%',
];
/** On a machine with less memory than this, 100Mi is more than a tenth of the memory. */
const SMALL_MEMORY_BYTES = 1000 * 1024 * 1024;

/** The kubelet's default hard thresholds, with that for memory capped at 10% of `memoryBytes`. */
export function hardDefaults(memoryBytes = Number.POSITIVE_INFINITY): readonly string[] {
  const level = memoryBytes < SMALL_MEMORY_BYTES ? '10%' : '100Mi';
  return [`memory.available<${level}`, ...DISK_DEFAULTS];
}

/** Reads `memory.available<100Mi`. */
export function readThreshold(text: string): { readonly signal: Signal; readonly level: Level } {
  const [name = '', value = '', ...more] = text.split('<');
  const level = readLevel(value);
  if (more.length > 0 || level === undefined) {
    throw new Error('expected thresholds like memory.available<100Mi or nodefs.available<10%');
  }
  return { signal: readSignal(name), level };
}

/** Reads `memory.available=1m30s`. */
export function readGracePeriod(text: string): { readonly signal: Signal; readonly ms: number } {
  const [name = '', value = ''] = text.split('=');
  const ms = parseDurationMs(value, 'go');
  if (ms === undefined || ms < 0) throw new Error('expected periods like memory.available=1m30s');
  return { signal: readSignal(name), ms };
}

/** Reads `nodefs.available=500Mi`. */
export function readReclaim(text: string): { readonly signal: Signal; readonly level: Level } {
  const [name = '', value = ''] = text.split('=');
  const level = readLevel(value);
  if (level === undefined) throw new Error('expected amounts like nodefs.available=500Mi');
  return { signal: readSignal(name), level };
}

/** Parses the settings into thresholds. Throws if a soft threshold has no grace period. */
export function readThresholds(texts: ThresholdTexts): Threshold[] {
  const graces = new Map(texts.softGracePeriod.map(readGracePeriod).map((g) => [g.signal, g.ms]));
  const reclaims = new Map(texts.minimumReclaim.map(readReclaim).map((r) => [r.signal, r.level]));
  const more = (signal: Signal) => {
    const reclaim = reclaims.get(signal);
    return reclaim === undefined ? {} : { reclaim };
  };
  const hard = texts.hard.map(readThreshold).map(({ signal, level }): Threshold => {
    return { signal, level, graceMs: 0, ...more(signal) };
  });
  const soft = texts.soft.map(readThreshold).map(({ signal, level }): Threshold => {
    const graceMs = graces.get(signal);
    if (graceMs === undefined) {
      throw new Error(`expected a grace period for the soft threshold of ${signal}`);
    }
    return { signal, level, graceMs, ...more(signal) };
  });
  // A hard threshold of memory also applies to the kubepods cgroup.
  const together = hard
    .filter(({ signal }) => signal === 'memory.available')
    .map((threshold): Threshold => ({ ...threshold, signal: 'allocatableMemory.available' }));
  return [...hard, ...soft, ...together];
}

/** Converts a level to an absolute amount, given the resource's capacity. */
export function levelIn(level: Level, capacity: number): number {
  return level.kind === 'units' ? level.units : Math.floor(capacity * level.share);
}

/** The highest threshold of a disk's signal in bytes; 0 if there is none. */
export function diskLevel(
  thresholds: readonly Threshold[],
  capacityBytes: number,
  disk: Signal = 'nodefs.available',
): number {
  const own = thresholds.filter(({ signal }) => signal === disk);
  return Math.max(0, ...own.map(({ level }) => levelIn(level, capacityBytes)));
}

/** The memory and storage that hard thresholds subtract from allocatable. */
export function hardReservation(
  thresholds: readonly Threshold[],
  capacity: { readonly memoryBytes: number; readonly diskBytes: number },
): Record<string, string> {
  const reserved: Record<string, string> = {};
  for (const { signal, level, graceMs } of thresholds) {
    if (graceMs > 0) continue;
    const keep = (name: string, total: number) => {
      reserved[name] = formatQuantity(quantityFromUnits(levelIn(level, total), 'BinarySI'));
    };
    if (signal === 'memory.available') keep('memory', capacity.memoryBytes);
    if (signal === 'nodefs.available') keep('ephemeral-storage', capacity.diskBytes);
  }
  return reserved;
}

function readSignal(name: string): Signal {
  const signal = SIGNALS.find((one) => one === name);
  if (signal === undefined) throw new Error(`expected one of the signals ${SIGNALS.join(', ')}`);
  return signal;
}

function readLevel(text: string): Level | undefined {
  const percent = /^(\d+(?:\.\d+)?)%$/.exec(text)?.[1];
  if (percent !== undefined) {
    const share = Number(percent) / 100;
    return share > 0 && share <= 1 ? { kind: 'share', share } : undefined;
  }
  const quantity = parseQuantity(text);
  if (quantity === undefined || quantity.nanos <= 0n) return undefined;
  return { kind: 'units', units: unitsOf(quantity) };
}
