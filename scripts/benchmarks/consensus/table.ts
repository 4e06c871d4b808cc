/** The figures of compare.ts as text: a table with ratios and goals. Pure. */

import { tableOf } from '../../lib/markdown-table.ts';
import { rateCells, rateHeads, times } from '../common/rates.ts';
import { median } from '../common/report.ts';
import type { Comparison, ConsensusFigures } from './compare.ts';
import type { Product } from './peers.ts';
import { SLOW_SYNC_MS } from './plan.ts';

/** The goals for the rate of puts, as a multiple of etcd's, by the number of clients. */
const PUT_GOALS: Readonly<Record<number, number>> = { 1: 0.8, 128: 1.2 };
const GET_GOAL = 1.5;
const FAILOVER_GOAL = 0.5;
const CALL_NAMES = { put: 'put', get: 'linearizable get' } as const;
const SETUP_NAMES = {
  default: '',
  lease: ', Skein with `--reads lease`',
  'slow-disk': `, syncs of ${SLOW_SYNC_MS} ms`,
} as const;

/** The machine and the tables. docs/reference/benchmarks.md has the method. */
export function consensusSection(figures: ConsensusFigures): string {
  const etcd = `etcd ${figures.etcdVersion}`;
  const rates = figures.comparisons.map((comparison) => [
    nameOf(comparison),
    ...rateCells(comparison.turns.etcd, comparison.turns.Skein),
    goalOf(comparison),
  ]);
  const others = [...diskRows(figures), ...failoverRows(figures), ...restartRows(figures)];
  return [
    machineOf(figures),
    tableOf(['what', ...rateHeads(etcd), 'goal'], rates),
    tableOf(['what', etcd, 'Skein / etcd', 'goal'], others),
  ].join('\n\n');
}

function machineOf({ hardware, slowSyncs }: ConsensusFigures): string {
  const ms = (value: number) => `${value.toFixed(2)} ms`;
  const both = ({ p50, p99 }: { p50: number; p99: number }) => `${ms(p50)} (p99 ${ms(p99)})`;
  const lines = [
    `Machine: ${hardware.cores}.`,
    `One fdatasync takes ${both(hardware.syncMs)}, and one round trip ${both(hardware.roundTripMs)}.`,
  ];
  if (slowSyncs !== undefined) {
    const [fdatasync, dsync] = [ms(slowSyncs.fdatasyncMs), ms(slowSyncs.dsyncMs)];
    lines.push(
      `On a slow disk, a write takes ${fdatasync} with fdatasync, and ${dsync} with O_DSYNC.`,
    );
  }
  return lines.join('\n');
}

function nameOf({ setup, call, clients }: Comparison): string {
  return `${CALL_NAMES[call]}${SETUP_NAMES[setup]}, ${clientsOf(clients)}`;
}

function goalOf({ setup, call, clients }: Comparison): string {
  const putGoal = setup === 'default' ? PUT_GOALS[clients] : undefined;
  const goal = call === 'get' ? GET_GOAL : putGoal;
  return goal === undefined ? 'none' : times(goal);
}

/** The rows for bytes written to the machine's disk, which all members share. */
function diskRows({ comparisons }: ConsensusFigures): string[][] {
  const puts = comparisons.filter(({ setup, call }) => setup === 'default' && call === 'put');
  return puts.map(({ clients, turns }) => {
    const bytes = (product: Product) => median(turns[product].map(({ diskBytes }) => diskBytes));
    return [
      `sent to the disk for a put, ${clientsOf(clients)}`,
      `${(bytes('etcd') / 1024).toFixed(1)} KiB`,
      times(bytes('Skein') / bytes('etcd')),
      'none',
    ];
  });
}

/**
 * Shows Skein's pause only as a ratio, because the section "Fail-over: hosts" has the absolute
 * time.
 */
function failoverRows({ failoverMs: { etcd, Skein } }: ConsensusFigures): string[][] {
  if (etcd.length === 0) return [];
  return [
    [
      'SIGKILL of the leader to the next acknowledged put',
      `median ${median(etcd).toFixed(0)} ms, worst ${Math.max(...etcd).toFixed(0)} ms of ${etcd.length}`,
      times(median(Skein) / median(etcd)),
      times(FAILOVER_GOAL),
    ],
  ];
}

function restartRows({ restartSeconds: { etcd, Skein }, logBytes }: ConsensusFigures): string[][] {
  if (etcd.length === 0) return [];
  const what = `restart with ${logBytes / 2 ** 20} MiB of log`;
  return [[what, `${median(etcd).toFixed(1)} s`, times(median(Skein) / median(etcd)), 'none']];
}

const clientsOf = (clients: number): string => `${clients} client${clients === 1 ? '' : 's'}`;
