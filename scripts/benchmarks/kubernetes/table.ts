/** The figures of compare.ts as text: medians, each as a multiple of kube-apiserver's. Pure. */

import { tableOf } from '../common/report.ts';
import { VERBS } from './client.ts';
import type { Product, Turn } from './compare.ts';

/** Requests per second that a warm node is to reach, as a multiple of kube-apiserver's. */
const WARM_GOAL = 4;

/** The machine (`cores`), the programs (`versions`) and the table. */
export function kubernetesSection(turns: readonly Turn[], versions: string, cores: string): string {
  return [
    `Machine: ${cores}.\nOne node runs beside ${versions}.`,
    tableOf(
      ['what', 'kube-apiserver', 'Skein', 'rate', 'goal', 'CPU time'],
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
      const of = (product: Product) => {
        const own = asked.filter((turn) => turn.product === product);
        return {
          perSecond: medianOf(own.map(({ perSecond }) => perSecond)),
          p99Ms: medianOf(own.map(({ p99Ms }) => p99Ms)),
          cpuMs: medianOf(own.map(({ cpuMs }) => cpuMs)),
        };
      };
      const [theirs, ours] = [of('kube-apiserver'), of('Skein')];
      const text = ({ perSecond, p99Ms, cpuMs }: typeof ours) =>
        `${perSecond.toFixed(0)}/s (p99 ${p99Ms.toFixed(1)} ms; ${cpuMs.toFixed(2)} ms)`;
      const [when, goal] = asked[0]?.first ? ['first', 'none'] : ['warm', times(WARM_GOAL)];
      return [
        [
          `${verb}, ${when}, ${way}`,
          text(theirs),
          text(ours),
          times(ours.perSecond / theirs.perSecond),
          goal,
          times(ours.cpuMs / theirs.cpuMs),
        ],
      ];
    }),
  );
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((one, other) => one - other)[values.length >> 1] ?? Number.NaN;
}

const times = (ratio: number): string => `${ratio.toFixed(2)} x`;
