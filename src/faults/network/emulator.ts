/**
 * Decides whether frames are dropped, delayed, duplicated or corrupted. It follows netem's rules,
 * so that the delay line and netem give the same results. Pure.
 */

import { type Chance, HELD_PACKETS_MAX, type Impairment } from './effect.ts';

export type Departure = { readonly frame: Buffer; readonly delayMs: number };

export type EmulatorCounters = Record<
  `packets${'Dropped' | 'Delayed' | 'Duplicated' | 'Corrupted' | 'Reordered'}`,
  number
>;

/**
 * Takes a frame and the number of frames being held. Returns the frames to send, with their delays.
 */
export type Emulator = (frame: Buffer, held: number) => readonly Departure[];

const ETHERNET_HEADER_BYTES = 14;

export const zeroCounters = (): EmulatorCounters => ({
  packetsDropped: 0,
  packetsDelayed: 0,
  packetsDuplicated: 0,
  packetsCorrupted: 0,
  packetsReordered: 0,
});

/** `random` draws from [0, 1). The emulator adds to `counters` what it does. */
export function createEmulator(
  { delay, loss, duplicate, corrupt }: Impairment,
  random: () => number,
  counters: EmulatorCounters,
): Emulator {
  const isLost = happens(loss, random);
  const isDuplicated = happens(duplicate, random);
  const isCorrupted = happens(corrupt, random);
  const overtakes = happens(delay?.reorder, random);
  const jitter = correlated(delay?.correlation ?? 0, random);
  let delayedInRow = 0;

  const nextDelayMs = (): number => {
    if (delay === undefined) return 0;
    if (delay.reorder && delayedInRow >= delay.reorder.gap - 1 && overtakes()) {
      delayedInRow = 0;
      counters.packetsReordered++;
      return 0;
    }
    delayedInRow++;
    counters.packetsDelayed++;
    return Math.max(0, delay.latencyMs + (2 * jitter() - 1) * delay.jitterMs);
  };
  const depart = (frame: Buffer): Departure => {
    if (!isCorrupted()) return { frame, delayMs: nextDelayMs() };
    counters.packetsCorrupted++;
    return { frame: withFlippedBit(frame, random), delayMs: nextDelayMs() };
  };
  return (frame, held) => {
    if (held >= HELD_PACKETS_MAX || isLost()) {
      counters.packetsDropped++;
      return [];
    }
    if (!isDuplicated()) return [depart(frame)];
    counters.packetsDuplicated++;
    return [depart(frame), depart(frame)];
  };
}

/** Each draw is a weighted mean of the previous one and a new number. */
function correlated(correlation: number, random: () => number): () => number {
  const weight = correlation / 100;
  let last = random();
  return () => {
    last = weight * last + (1 - weight) * random();
    return last;
  };
}

function happens(chance: Chance | undefined, random: () => number): () => boolean {
  if (chance === undefined) return () => false;
  const draw = correlated(chance.correlation, random);
  return () => draw() * 100 < chance.percent;
}

/** Flips one random bit. The Ethernet header stays intact, because it routes the frame back. */
function withFlippedBit(frame: Buffer, random: () => number): Buffer {
  const copy = Buffer.from(frame);
  const bit = Math.floor(random() * (copy.length - ETHERNET_HEADER_BYTES) * 8);
  const offset = ETHERNET_HEADER_BYTES + (bit >> 3);
  copy[offset] = (copy[offset] ?? 0) ^ (1 << (bit & 7));
  return copy;
}
