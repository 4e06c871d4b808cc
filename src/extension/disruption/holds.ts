/**
 * Who holds which node for a disruption, how the Lease stores that, and when a hold ends. A "trace"
 * is the holder's own record of a disruption that has begun (traces.ts). Pure.
 */

import * as v from 'valibot';
import type { Infer } from '../../lib/schema.ts';

export type Hold = Omit<Infer<typeof STORED>[number], 'nodes'> & {
  readonly node: string;
  /**
   * True if the hold has no trace and its grant has run out, so that it lasts only because its node
   * is down.
   */
  readonly isOver?: boolean;
};

export type Holder = Hold['holder'];

/**
 * How long a grant holds a node without a trace. It covers the time until the holder has written
 * the trace, or an order has taken effect.
 */
export const GRANT_MS = 60_000;

const STORED = v.array(
  v.object({
    holder: v.object({
      kind: v.picklist(['Upgrade', 'RebootPolicy', 'NodeChaos']),
      name: v.string(),
      /** Optional, because a Node's reboot note names its policy without a uid. */
      uid: v.optional(v.string()),
    }),
    nodes: v.array(v.string()),
    stops: v.array(v.picklist(['vote', 'copies'])),
    /** When the grant runs out, on the wall clock. */
    untilMs: v.optional(v.number()),
    /** True if an order may be under way that cannot be taken back, even if the trace ends. */
    isIrrevocable: v.optional(v.boolean()),
  }),
);

export const isSameHolder = (a: Holder, b: Holder): boolean =>
  a.kind === b.kind && a.name === b.name && (!a.uid || !b.uid || a.uid === b.uid);

/**
 * Returns a function that finds the entry of `holds` with a given node and holder. It uses an
 * index, because one holder may hold a thousand nodes.
 */
export function finderIn(
  holds: readonly Hold[],
): (hold: Pick<Hold, 'node' | 'holder'>) => Hold | undefined {
  const byNode = Map.groupBy(holds, ({ node }) => node);
  return ({ node, holder }) => byNode.get(node)?.find((one) => isSameHolder(one.holder, holder));
}

/**
 * Returns the holds that are in force. For a hold with a trace, `stops` is taken from the trace,
 * which is more accurate than the Lease.
 */
export function settle(
  stored: readonly Hold[],
  facts: {
    readonly traces: readonly Hold[];
    readonly down: ReadonlySet<string>;
    readonly votersDown: readonly string[];
    readonly nowMs: number;
  },
): Hold[] {
  const { traces, down, votersDown, nowMs } = facts;
  const [findStored, findTrace] = [finderIn(stored), finderIn(traces)];
  const begun = traces.map((trace) => {
    const granted = findStored(trace);
    return granted ? { ...granted, stops: trace.stops } : trace;
  });
  const others = stored.flatMap((hold) => {
    if (findTrace(hold)) return [];
    const leftMs = (hold.untilMs ?? 0) - nowMs;
    // Allow up to twice GRANT_MS, because the clock of the leader that made the grant may be ahead.
    if (leftMs > 0 && leftMs < 2 * GRANT_MS) return hold;
    const stops = hold.stops.filter((what) => what !== 'vote' || votersDown.includes(hold.node));
    return down.has(hold.node) ? { ...hold, stops, untilMs: 0, isOver: true } : [];
  });
  return [...begun, ...others];
}

/** Parses the Lease's annotation. Absent or damaged text gives no holds. */
export function parseHolds(text: string | undefined): Hold[] {
  try {
    const stored = v.parse(STORED, JSON.parse(text ?? '[]'));
    return stored.flatMap(({ nodes, ...hold }) => nodes.map((node) => ({ ...hold, node })));
  } catch {
    return [];
  }
}

/**
 * Serializes holds so that equal holds give equal text. Holds that differ only in their node share
 * one entry, since annotations are limited to 256 KiB.
 */
export function formatHolds(holds: readonly Hold[]): string {
  const groups = Map.groupBy(
    holds,
    ({ holder: { kind, name, uid }, stops, untilMs, isIrrevocable }) =>
      JSON.stringify({ holder: { kind, name, uid }, stops, untilMs, isIrrevocable }),
  );
  const entries = [...groups.keys()].sort().map((shared) => ({
    ...JSON.parse(shared),
    nodes: groups
      .get(shared)
      ?.map(({ node }) => node)
      .sort(),
  }));
  return JSON.stringify(entries);
}
