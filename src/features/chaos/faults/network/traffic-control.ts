/** The arguments of tc for an experiment's detour (see detour.ts). Pure. */

import {
  type Chance,
  HELD_PACKETS_MAX,
  type Impairment,
  type TokenBucket,
} from '../../../../faults/network/effect.ts';
import { type Detour, hex, type Lane, tagOf } from './diversion.ts';

/**
 * The htb classes limit nothing. They only sort frames into the token bucket (tbf) of each lane.
 */
const UNLIMITED = 'rate 1tbit burst 1g cburst 1g quantum 65536';

/** The options of `tc qdisc … netem`. */
export function netemOptions({ delay, loss, duplicate, corrupt }: Impairment): string[] {
  const percent = (value: number) => `${value.toFixed(6)}%`;
  const time = (ms: number) => `${Math.round(ms * 1000)}us`;
  const chance = (name: string, given: Chance | undefined): string[] =>
    given ? [name, percent(given.percent), percent(given.correlation)] : [];
  return [
    ...['limit', `${HELD_PACKETS_MAX}`],
    ...(delay
      ? ['delay', time(delay.latencyMs), time(delay.jitterMs), percent(delay.correlation)]
      : []),
    ...chance('reorder', delay?.reorder),
    ...(delay?.reorder ? ['gap', `${delay.reorder.gap}`] : []),
    ...chance('loss', loss),
    ...chance('duplicate', duplicate),
    ...chance('corrupt', corrupt),
  ];
}

/** The lines for `tc -batch` that prepare a new detour for lanes. */
export function rootLines({ a, b }: Detour, bucket: TokenBucket | undefined): string[] {
  return [
    ...(bucket ? [`qdisc add dev ${b} root handle 1: htb`] : []),
    `qdisc add dev ${a} ingress`,
  ];
}

/**
 * The lines for `tc -batch` that set up a lane, replacing any earlier lane with the same number.
 */
export function laneLines({ a, b }: Detour, lane: Lane, bucket: TokenBucket | undefined): string[] {
  const id = lane.number.toString(16);
  // Offsets count from the IP header, so -8 is the start of the source MAC address, with the lane's
  // tag.
  const filter = `pref 1 handle 800::${id} protocol all u32 match u16 ${hex(tagOf(lane))} 0xffff at -8`;
  const back = `filter replace dev ${a} ingress ${filter} action mirred ingress redirect dev ${lane.link}`;
  return [
    ...(lane.side === 'sent' ? [back] : []),
    ...(bucket
      ? [
          `class replace dev ${b} parent 1: classid 1:${id} htb ${UNLIMITED}`,
          `qdisc replace dev ${b} parent 1:${id} handle ${(lane.number + 1).toString(16)}: tbf ${tbfOptions(bucket)}`,
          `filter replace dev ${b} parent 1: ${filter} flowid 1:${id}`,
        ]
      : []),
  ];
}

function tbfOptions({ bitsPerSecond, burstBytes, queueBytes, peak }: TokenBucket): string {
  const options = `rate ${bitsPerSecond}bit burst ${burstBytes} limit ${queueBytes}`;
  return peak ? `${options} peakrate ${peak.bitsPerSecond}bit mtu ${peak.burstBytes}` : options;
}
