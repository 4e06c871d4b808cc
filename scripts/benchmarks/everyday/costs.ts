/** From readings of CPU time to the table of `scripts/bench everyday`. Pure. */

import type { Row } from '../common/report.ts';

/** The CPU time that some processes used within a time. */
export type Span = { readonly wallMs: number; readonly cpuMs: number };

/** Milliseconds of CPU time for doing one task once. */
export type TaskCosts = {
  readonly what: string;
  readonly kubernetes: number;
  readonly alone: number;
  readonly leader: number;
  readonly followers: readonly number[];
};

/**
 * Returns the CPU time of one of `times` tasks, minus what the processes would have used while
 * idle. So a product that makes its client wait is not charged for the wait.
 */
export function costOf(busy: Span, idle: Span, times: number): number {
  return Math.max(0, busy.cpuMs - (idle.cpuMs / idle.wallMs) * busy.wallMs) / times;
}

/** One node beside Kubernetes, and the busier follower beside its leader. */
export function everydayRows(tasks: readonly TaskCosts[]): Row[] {
  const beside = (ms: number, peer: string, peerMs: number) => ({
    measured: `${ms.toFixed(1)} ms${peerMs > 0 ? ` (${(ms / peerMs).toFixed(2)} x)` : ''}`,
    peer: `${peer}: ${peerMs.toFixed(1)} ms`,
  });
  return [
    ...tasks.map(({ what, alone, kubernetes }) => ({
      what: `${what}, one node`,
      ...beside(alone, 'Kubernetes', kubernetes),
      goal: '0.10 x',
    })),
    ...tasks.map(({ what, followers, leader }) => ({
      what: `${what}, a follower of three`,
      ...beside(Math.max(...followers), 'its leader', leader),
      goal: '0.20 x',
    })),
  ];
}
