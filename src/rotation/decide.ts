/** The state machine of a rotation; README.md has its phases. Pure. */

import type { Phase } from '../encryption/key-set.ts';
import { isClockSet } from '../lib/unset-clock.ts';
import type { RotationRecord } from './record.ts';

/** A node's answer to whether it has done what the record's phase asks of it. */
export type Answer = 'confirmed' | 'working' | 'unreachable';

export type Observation = {
  /** The names of all members. */
  readonly nodes: readonly string[];
  /** The answers of the pending nodes, by name. A node without an answer counts as unreachable. */
  readonly answers: ReadonlyMap<string, Answer>;
  readonly nowMs: number;
};

export type Decision =
  | { readonly kind: 'write'; readonly record: RotationRecord }
  /** `untilMs`: the wall time at which the phase may end, if that is still to come. */
  | { readonly kind: 'wait'; readonly untilMs?: number }
  | { readonly kind: 'complete' };

/** Time for aggregated API servers to read the new CA of the front proxy from its ConfigMap. */
const TRUST_MS = 10_000;
/** A leader's clock may be behind its predecessor's by this much. */
const CLOCK_SKEW_MS = 300_000;

/** Returns the record with which `phase` begins. */
export function enter(
  { generation, graceMs, commonKey }: Pick<RotationRecord, 'generation' | 'graceMs' | 'commonKey'>,
  phase: Phase,
  { nodes, nowMs }: Omit<Observation, 'answers'>,
): RotationRecord {
  const record = { generation, phase, graceMs, sinceMs: nowMs, pending: nodes.toSorted() };
  return commonKey === undefined ? record : { ...record, commonKey };
}

/** Returns the wall time before which the phase does not end by itself. */
export function phaseEndMs({ phase, sinceMs, graceMs }: RotationRecord): number {
  return sinceMs + (phase === 'trust' ? Math.min(TRUST_MS, graceMs) : graceMs);
}

/** Returns the leader's next step. */
export function decide(record: RotationRecord, seen: Observation): Decision {
  const { nodes, answers, nowMs } = seen;
  const pending = record.pending.filter(
    (node) => nodes.includes(node) && answers.get(node) !== 'confirmed',
  );
  if (pending.length < record.pending.length) return write({ ...record, pending });
  if (record.phase === 'drop') return { kind: pending.length === 0 ? 'complete' : 'wait' };
  // Restart the phase's time after a jump of the wall clock. Otherwise the grace period would end
  // at once, or never.
  if (hasClockStepped(record.sinceMs, nowMs)) return write({ ...record, sinceMs: nowMs });
  const untilMs = phaseEndMs(record);
  if (nowMs < untilMs) return { kind: 'wait', untilMs };
  if (pending.some((node) => answers.get(node) === 'working')) return { kind: 'wait' };
  return write(enter(record, record.phase === 'trust' ? 'reissue' : 'drop', seen));
}

const write = (record: RotationRecord): Decision => ({ kind: 'write', record });

function hasClockStepped(sinceMs: number, nowMs: number): boolean {
  return isClockSet(sinceMs) !== isClockSet(nowMs) || nowMs < sinceMs - CLOCK_SKEW_MS;
}
