/**
 * The `netdev` table, which diverts marked frames from a pod's link into the experiment's detour (a
 * veth pair, see detour.ts) and back. Pure.
 * Inside the detour, a frame's source MAC address carries data. The first two bytes (LANE) identify
 * the pod's link and the direction. For a frame to a pod, the other four (CARGO) hold its packet
 * mark. For a frame from a pod, they hold the slot of the experiment that it has passed.
 */

import type { Side } from './placement.ts';
import type { Chain, Table } from './tables.ts';

/** One pod's link in one direction. */
export type Lane = {
  /** From 1 to LANES_MAX, and the same for as long as the lane exists. */
  readonly number: number;
  readonly side: Side;
  readonly link: string;
  /** For `sent`: the device of the CNI plugin `bandwidth`, if that limits what the pod sends. */
  readonly limiter?: string;
};

/** The two ends of an experiment's veth pair, and the experiment's slot (0 to SLOTS - 1). */
export type Detour = { readonly a: string; readonly b: string; readonly slot: number };

/**
 * How many experiments on a node can have a detour. Each has a bit in the upper half of the mark.
 */
export const SLOTS = 16;
export const LANES_MAX = 0xfff;

const LANE = '@ll,48,16';
const CARGO = '@ll,64,32';
const PASSED_FIRST_SLOT = 0x5c4a0500;
const AFTER_ALL_SLOTS = 100;

export const hex = (value: number): string => `0x${(value >>> 0).toString(16)}`;
const bitOf = (slot: number): number => 0x10000 << slot;
export const setBit = (slot: number): string => `meta mark set meta mark | ${hex(bitOf(slot))}`;
export const clearBit = (slot: number): string => `meta mark set meta mark & ${hex(~bitOf(slot))}`;

/**
 * Chains that copy the slots' bits from the packet mark into the frame (`stow`) and back
 * (`unstow`). They copy bit by bit, because nft refuses to mix the two data types.
 */
const CARGO_CHAINS: readonly Chain[] = Object.entries({
  stow: (bit: string) => `meta mark & ${bit} != 0 ${CARGO} set ${CARGO} | ${bit}`,
  unstow: (bit: string) => `${CARGO} & ${bit} != 0 meta mark set meta mark | ${bit}`,
}).map(([name, rule]) => ({
  name,
  rules: Array.from({ length: SLOTS }, (_, slot) => rule(hex(bitOf(slot)))),
}));

/** Encodes a lane's number as the first two bytes of a locally administered unicast MAC address. */
export function tagOf({ number }: Lane): number {
  return ((number & 0xf00) << 4) | 0x0200 | (number & 0xff);
}

/**
 * Returns the table for these lanes. Its counter `entered` counts the frames that enter the detour.
 */
export function diversionTable({ a, b, slot }: Detour, lanes: readonly Lane[]): Table {
  const passed = hex(PASSED_FIRST_SLOT + slot);
  const ifMarked = [`meta mark & ${hex(bitOf(slot))} == 0 accept`, clearBit(slot)];
  const enter = (lane: Lane): string =>
    `${LANE} set ${hex(tagOf(lane))} meta mark set 0 counter name entered fwd to "${a}"`;
  const chainsOf = (lane: Lane): Chain[] => {
    const { number, side, link, limiter } = lane;
    const name = `lane_${number}`;
    if (side === 'received') {
      const rules = [...ifMarked, `${CARGO} set 0 jump stow`, enter(lane)];
      return [{ name, hook: `egress device "${link}" priority ${slot}`, rules }];
    }
    const rules = [
      // The detour's devices classified a returning frame as meant for another host. Undo that.
      `${CARGO} ${passed} meta pkttype set host`,
      ...ifMarked,
      `${CARGO} ${passed}-${hex(PASSED_FIRST_SLOT + SLOTS - 1)} accept`,
      `${CARGO} set ${passed} ${enter(lane)}`,
    ];
    const own = { name, hook: `ingress device "${link}" priority ${slot}`, rules };
    if (limiter === undefined) return [own];
    const hook = `ingress device "${link}" priority ${AFTER_ALL_SLOTS}`;
    return [own, { name: `${name}_limit`, hook, rules: [`fwd to "${limiter}"`] }];
  };
  // Only frames to pods are returned here. Frames from pods return through tc filters, because only
  // tc can make a frame arrive on a link again.
  const back = lanes
    .filter(({ side }) => side === 'received')
    .map((lane) => `${LANE} ${hex(tagOf(lane))} fwd to "${lane.link}"`);
  const chains = [
    ...CARGO_CHAINS,
    ...lanes.flatMap(chainsOf),
    { name: 'turn', hook: `ingress device "${b}" priority 0`, rules: [`fwd to "${b}"`] },
    {
      name: 'back',
      hook: `ingress device "${a}" priority 0`,
      rules: ['jump unstow', ...back, 'drop'],
    },
  ];
  return { family: 'netdev', objects: ['counter entered {}'], chains };
}

/**
 * Returns the nftables script that routes frames through the delay line's device `tap`, at the far
 * end `b` of the detour, where they would otherwise turn back.
 */
export function delayLineRuleset(table: string, { b }: Detour, tap: string): string {
  return `table netdev ${table} {
  flags owner
  chain into { type filter hook ingress device "${b}" priority -1; fwd to "${tap}"; }
  chain back { type filter hook ingress device "${tap}" priority 0; fwd to "${b}"; }
}
`;
}
