/** The table of `scripts/bench failover applications`. Pure. */

import { type Limit, limitRow } from '../common/limits.ts';
import { median, type Row } from '../common/report.ts';

/** The machine that loses its power. */
export type Victim = keyof typeof VICTIMS;

/** Milliseconds from one power cut until each client's first success, and until the verdict. */
export type SkeinCut = { readonly victim: Victim } & Record<keyof typeof FIGURES, number>;

export type SwarmCut = Pick<SkeinCut, 'victim' | 'webMs'>;

const VICTIMS = { leader: "the leader's machine", other: 'another machine' } as const;
const FIGURES = {
  webMs: { what: 'a Deployment with one replica', limit: { medianMs: 5_000, worstMs: 7_000 } },
  databaseMs: {
    what: 'PostgreSQL on a replicated volume',
    limit: { medianMs: 7_000, worstMs: 10_000 },
  },
  connectionMs: {
    what: 'an open connection reaches another pod',
    limit: { medianMs: 5_000, worstMs: 7_000 },
  },
  notReadyMs: { what: 'the Node is NotReady', limit: undefined },
} as const;
const SHARE_OF_SWARM_MAX = 0.5;

/** `swarmName` names the peer with its version. */
export function applicationRows(
  skein: readonly SkeinCut[],
  swarm: readonly SwarmCut[],
  swarmName: string,
): Row[] {
  const victims = Object.keys(VICTIMS) as Victim[];
  const of = <Cut extends SwarmCut>(cuts: readonly Cut[], victim: Victim) =>
    cuts.filter((cut) => cut.victim === victim);
  const times = (Object.keys(FIGURES) as (keyof typeof FIGURES)[]).flatMap((figure) =>
    victims.map((victim) => {
      const { what, limit } = FIGURES[figure];
      const timesMs = of(skein, victim).map((cut) => cut[figure]);
      return timesRow(`${what}: ${VICTIMS[victim]}`, timesMs, limit);
    }),
  );
  const ratios = victims.map((victim): Row => {
    const [ours = [], theirs = []] = [skein, swarm].map((cuts) =>
      of(cuts, victim).map(({ webMs }) => webMs),
    );
    const share = median(ours) / median(theirs);
    return {
      what: `one replica, beside Swarm: ${VICTIMS[victim]}`,
      measured: `${share.toFixed(2)} x`,
      peer: `${swarmName}: ${summaryOf(theirs)}`,
      goal: `limit: ${SHARE_OF_SWARM_MAX} x`,
      isMissed: !(share <= SHARE_OF_SWARM_MAX),
    };
  });
  return [...times, ...ratios];
}

/** The line that the terminal shows after a cut. */
export function describeCut({ victim, ...times }: SkeinCut | SwarmCut): string {
  const figures = Object.entries(times).map(([name, ms]) => `${name.slice(0, -2)} ${seconds(ms)}`);
  return `${VICTIMS[victim]}: ${figures.join(', ')}`;
}

function timesRow(what: string, timesMs: readonly number[], limit: Limit | undefined): Row {
  const measured = summaryOf(timesMs);
  return limit ? { ...limitRow(what, timesMs, limit), measured } : { what, measured, goal: '' };
}

function summaryOf(timesMs: readonly number[]): string {
  const worstMs = Math.max(...timesMs);
  return `median ${seconds(median(timesMs))}, worst ${seconds(worstMs)} of ${timesMs.length}`;
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
