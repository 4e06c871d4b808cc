/** The status of an Injection, and when it is worth a write to the Raft log. Pure. */

import type { UndoFailure } from '../../../faults/lease.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import type {
  Counters,
  EndReason,
  InjectionStatus,
  Target,
  TargetStatus,
} from '../kinds/injection.ts';

/** What this process has seen of a fault. */
export type Findings = Omit<InjectionStatus, 'started' | 'bootId' | 'ended'>;

/**
 * The pause between writes that only raise counters is a sixth of the fault's age, within these
 * bounds.
 */
const COUNTERS_PAUSE_MS = { min: 5000, max: 30_000 };
const MESSAGE_CHARACTERS_MAX = 500;

/**
 * Keeps the highest value of each counter. A measurement can be lower than before, because the
 * kernel's counters vanish with their pod.
 */
export function highestOf(known: Counters = {}, measured: Counters = {}): Counters {
  const highest = { ...known };
  for (const [name, value] of Object.entries(measured)) {
    if (Number.isFinite(value)) highest[name] = Math.max(value, known[name] ?? 0);
  }
  return highest;
}

/**
 * Returns the status of each wanted target after a call of the injector. If the injector omits a
 * target that was injected before, its pod has ended, so the target counts as Recovered.
 */
export function targetsAfter(
  wanted: readonly Target[],
  before: readonly TargetStatus[],
  now: readonly TargetStatus[],
): TargetStatus[] {
  const keyOf = ({ id, selectorKey }: Target) => `${selectorKey} ${id}`;
  const byKey = (list: readonly TargetStatus[]) => new Map(list.map((one) => [keyOf(one), one]));
  const [earlier, current] = [byKey(before), byKey(now)];
  return wanted.flatMap((target) => {
    const known = current.get(keyOf(target));
    if (known !== undefined) return [statusOf(target, known.phase, known.message)];
    const phase = earlier.get(keyOf(target))?.phase;
    return phase === undefined || phase === 'Failed' ? [] : [statusOf(target, 'Recovered')];
  });
}

export function nextStatus(written: InjectionStatus, findings: Findings): InjectionStatus {
  const counters = findings.counters && highestOf(written.counters, findings.counters);
  return { ...written, ...findings, ...(counters && { counters }) };
}

/**
 * The status once every undo command has run. `ended` is undefined while failed commands are still
 * being retried.
 */
export function endStatus(
  status: InjectionStatus,
  failures: readonly UndoFailure[],
  ended: EndReason | undefined,
): InjectionStatus {
  const problems = failures.map(({ name, message }) => `${name}: ${message}`).join('; ');
  const problem = `${NOT_UNDONE}, which "skein chaos stop" tries again: ${problems}`;
  const targets = status.targets?.map((target) => {
    if (failures.length > 0) return statusOf(target, 'Failed', problem);
    const hasFailed = target.phase === 'Failed' && !target.message?.startsWith(NOT_UNDONE);
    return hasFailed ? target : statusOf(target, 'Recovered');
  });
  return { ...status, ...(targets && { targets }), ...(ended && { ended }) };
}

/**
 * Every change is written at once, except a further rise of counters that are already above zero.
 * `silentMs` is the time since the last write; without it any difference is written.
 */
export function isWorthWriting(
  written: InjectionStatus,
  next: InjectionStatus,
  { ageMs, silentMs } = { ageMs: 0, silentMs: Infinity },
): boolean {
  const outline = ({ counters = {}, ...rest }: InjectionStatus) => ({
    ...rest,
    counting: Object.keys(counters)
      .filter((name) => counters[name] !== 0)
      .sort(),
  });
  if (!sameJson(outline(written), outline(next))) return true;
  const { min, max } = COUNTERS_PAUSE_MS;
  const isDue = silentMs >= Math.min(max, Math.max(min, ageMs / 6));
  return isDue && !sameJson(written.counters, next.counters);
}

const NOT_UNDONE = 'the node could not undo a part of the fault';

function statusOf(
  { id, selectorKey }: Target,
  phase: TargetStatus['phase'],
  message?: string,
): TargetStatus {
  const text = message?.slice(0, MESSAGE_CHARACTERS_MAX);
  return { id, selectorKey, phase, ...(text && { message: text }) };
}
