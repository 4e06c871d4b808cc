/** The figures of compare.ts as text: medians, each as a multiple of kube-apiserver's. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';
import { rateCells, rateHeads, times } from '../common/rates.ts';
import { VERBS } from './client.ts';
import type { Product, Turn } from './compare.ts';

/** The goal for a warm node's request rate, as a multiple of kube-apiserver's. */
const WARM_GOAL = 4;

/** The machine (`cores`), the programs (`versions`) and the table. */
export function kubernetesSection(turns: readonly Turn[], versions: string, cores: string): string {
  return [
    `Machine: ${cores}.\nOne node runs beside ${versions}.`,
    tableOf(
      ['what', ...rateHeads('kube-apiserver'), 'goal'],
      [true, false].flatMap((first) => rowsOf(turns.filter((turn) => turn.first === first))),
    ),
  ].join('\n\n');
}

function rowsOf(turns: readonly Turn[]): string[][] {
  const ways = [...new Set(turns.map(({ way }) => way))];
  return VERBS.flatMap((verb) =>
    ways.flatMap((way) => {
      const asked = turns.filter((turn) => turn.verb === verb && turn.way === way);
      if (asked.length === 0) return [];
      const of = (product: Product) => asked.filter((turn) => turn.product === product);
      const [when, goal] = asked[0]?.first ? ['first', 'none'] : ['warm', times(WARM_GOAL)];
      return [[`${verb}, ${when}, ${way}`, ...rateCells(of('kube-apiserver'), of('Skein')), goal]];
    }),
  );
}
