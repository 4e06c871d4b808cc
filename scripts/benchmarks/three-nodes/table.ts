/** The loads of `scripts/bench three-nodes`, and the table of their results. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';
import { type Rate, rateCells, rateHeads, times } from '../common/rates.ts';
import type { Product } from './sites.ts';

export type Load = {
  readonly what: string;
  /** The hosts whose API gets the creates. */
  readonly at: 'leader' | 'follower' | 'all';
  readonly inFlight: number;
  readonly count: number;
};

export type Turn = Rate & { readonly product: Product; readonly load: Load };

const FRESH = { inFlight: 1, count: 300, goal: 1 };
const WARM = { inFlight: 1, count: 500, goal: 1.3 };

/** In the order of the table. A goal is Skein's rate as a multiple of Kubernetes'. */
export const LOADS = {
  freshLeader: { what: 'one client, fresh cluster, at the leader', at: 'leader', ...FRESH },
  freshFollower: { what: 'one client, fresh cluster, at a follower', at: 'follower', ...FRESH },
  warmLeader: { what: 'one client, after 5,000 writes, at the leader', at: 'leader', ...WARM },
  warmFollower: { what: 'one client, after 5,000 writes, at a follower', at: 'follower', ...WARM },
  busy: { what: '48 in flight, warm, at all nodes', at: 'all', inFlight: 48, count: 3000, goal: 3 },
} as const satisfies Record<string, Load & { readonly goal: number }>;

/** Makes a cluster warm. It has no row. */
export const WARM_UP: Load = { what: 'warming up', at: 'all', inFlight: 48, count: 5000 };

/** `turns` are in the order of the rounds. A load without turns has no row. */
export function threeNodesTable(turns: readonly Turn[]): string {
  const rows = Object.values(LOADS).flatMap((load) => {
    const of = (product: Product) =>
      turns.filter((turn) => turn.load === load && turn.product === product);
    if (of('Skein').length === 0) return [];
    return [[load.what, ...rateCells(of('Kubernetes'), of('Skein')), times(load.goal)]];
  });
  return tableOf(['what', ...rateHeads('Kubernetes'), 'goal'], rows);
}
