/** The headline figures, and their table. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';
import type { Report } from '../common/part.ts';
import { median } from '../common/report.ts';
import { type Cost, type Pair, type Scale, verdictOf } from './verdict.ts';

export type Reading = Partial<Record<keyof typeof FIGURES, number>>;

/** The readings of one round, one for the checkout and one for the release. */
export type Round = Record<keyof Pair, Reading>;

type Figure = Scale & { readonly what: string; readonly unit: string };

const RATE = { unit: 'a second', isMoreBetter: true };
/**
 * An election begins after a random timeout, and a run has time for only a few elections. So these
 * figures are noisy, and get a wider limit.
 */
const ELECTION = { unit: 'ms', costMax: 1.5 };
const FIGURES = {
  singleWriteRate: { what: 'creates, 1 client', ...RATE },
  singleWriteCpuMs: { what: 'CPU of three nodes for a create, 1 client', unit: 'ms' },
  writeRate: { what: 'creates, 16 clients', ...RATE },
  writeCpuMs: { what: 'CPU of three nodes for a create, 16 clients', unit: 'ms' },
  readRate: { what: 'gets, 16 clients', ...RATE },
  readCpuMs: { what: 'CPU of three nodes for a get, 16 clients', unit: 'ms' },
  podMs: { what: 'a pod, API call to Ready', unit: 'ms' },
  killPauseMs: { what: 'pause of writes: SIGKILL of the leader', ...ELECTION },
  powerCutPauseMs: { what: 'pause of writes: power cut of the leader', ...ELECTION },
  idleMib: { what: 'resident memory of an idle node', unit: 'MiB', costMax: 1.1 },
  // A single garbage collection doubles the CPU time of a round, so the limit is wider.
  idleCpuPercent: { what: 'CPU of an idle node', unit: '% of a core', costMax: 1.5 },
  firstStartMs: { what: 'first `skein up`, until the node is Ready', unit: 'ms' },
  restartMs: { what: 'restart, until the node is Ready', unit: 'ms' },
  statusMs: { what: 'one call of `skein status`', unit: 'ms' },
} as const satisfies Record<string, Figure>;
const ENTRIES = Object.entries(FIGURES) as [keyof Reading, Figure][];

/** A row for every figure, and a failure for each that has not passed. */
export function compareRounds(
  rounds: readonly Round[],
  release: string,
): Required<Omit<Report, 'flags'>> {
  const failures: string[] = [];
  const rows = ENTRIES.map(([name, figure]) => {
    const pairs = pairsOf(rounds, name);
    const verdict = verdictOf(pairs, figure);
    const cost = 'cost' in verdict ? costText(verdict.cost) : '';
    if (verdict.kind !== 'passed') {
      failures.push(`${verdict.kind.toUpperCase()}: ${figure.what}${cost && `: ${cost}`}`);
    }
    const shown = (side: keyof Pair) =>
      cost && `${numberText(median(pairs.map((pair) => pair[side])))} ${figure.unit}`;
    return [
      figure.what,
      shown('checkout'),
      shown('release'),
      `${pairs.length}`,
      cost,
      verdict.kind,
    ];
  });
  const head = [
    'what',
    'absolute, this checkout',
    `absolute, ${release}`,
    'pairs',
    'cost',
    'verdict',
  ];
  return { text: tableOf(head, rows), failures };
}

/** True if any measured figure is too noisy for a verdict, so that more rounds could help. */
export function isTooNoisy(rounds: readonly Round[]): boolean {
  return ENTRIES.some(
    ([name, figure]) => verdictOf(pairsOf(rounds, name), figure).kind === 'too noisy to tell',
  );
}

function pairsOf(rounds: readonly Round[], name: keyof Reading): Pair[] {
  return rounds
    .filter(({ checkout, release }) => name in checkout || name in release)
    .map(({ checkout, release }) => ({
      checkout: checkout[name] ?? Number.NaN,
      release: release[name] ?? Number.NaN,
    }));
}

const numberText = (value: number): string => value.toFixed(value < 10 ? 2 : 0);

const costText = ({ estimate, atLeast, atMost }: Cost): string =>
  `${numberText(estimate)} x (${numberText(atLeast)} to ${numberText(atMost)})`;
