/** Who holds which node, how the Lease stores that, and when a hold ends. Pure. */

import * as v from 'valibot';
import type { Infer } from '../../lib/schema.ts';

export type Hold = Omit<Infer<typeof STORED>[number], 'nodes'> & {
  readonly node: string;
  /** It has no trace and no running grant, and lasts only because its node is down. */
  readonly isOver?: boolean;
};

export type Holder = Hold['holder'];

/** How long a grant holds a node by itself: until the trace is written, or an order has taken effect. */
export const GRANT_MS = 60_000;

const STORED = v.array(
  v.object({
    holder: v.object({
      kind: v.picklist(['Upgrade', 'RebootPolicy', 'NodeChaos']),
      name: v.string(),
      /** A reboot's note names its policy without it. */
      uid: v.optional(v.string()),
    }),
    nodes: v.array(v.string()),
    stops: v.array(v.picklist(['vote', 'copies'])),
    /** When the grant runs out, on the wall clock. */
    untilMs: v.optional(v.number()),
    /** An order may be under way that the end of the trace does not take back. */
    isIrrevocable: v.optional(v.boolean()),
  }),
);

export const isSameHolder = (a: Holder, b: Holder): boolean =>
  a.kind === b.kind && a.name === b.name && (!a.uid || !b.uid || a.uid === b.uid);

/** Returns a search for the entry of `holds` with a hold's node and holder. One may name a thousand nodes. */
export function finderIn(
  holds: readonly Hold[],
): (hold: Pick<Hold, 'node' | 'holder'>) => Hold | undefined {
  const byNode = Map.groupBy(holds, ({ node }) => node);
  return ({ node, holder }) => byNode.get(node)?.find((one) => isSameHolder(one.holder, holder));
}

/** The holds that are in force. A trace knows better than the Lease what stops. */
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
    // The clock of the leader that granted it may be ahead.
    if (leftMs > 0 && leftMs < 2 * GRANT_MS) return hold;
    const stops = hold.stops.filter((what) => what !== 'vote' || votersDown.includes(hold.node));
    return down.has(hold.node) ? { ...hold, stops, untilMs: 0, isOver: true } : [];
  });
  return [...begun, ...others];
}

/** Text that is absent or damaged has no holds. */
export function parseHolds(text: string | undefined): Hold[] {
  try {
    const stored = v.parse(STORED, JSON.parse(text ?? '[]'));
    return stored.flatMap(({ nodes, ...hold }) => nodes.map((node) => ({ ...hold, node })));
  } catch {
    return [];
  }
}

/** Equal holds give equal text. Nodes share an entry, since an annotation has at most 256 KiB. */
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
