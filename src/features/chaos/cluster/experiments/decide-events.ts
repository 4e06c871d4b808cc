/** The Events for a change of an experiment's status. Pure. */

import type { EventType } from '../../../../client/events.ts';
import { findCondition, isConditionTrue } from '../../../../resources/common/conditions.ts';
import { type ChaosStatus, isInProgress } from '../../kinds/status.ts';

export type ExperimentEvent = readonly [type: EventType, reason: string, message: string];

/** The maximum number of names that a message lists. */
const NAMES_MAX = 5;

/** The reasons Started, Paused, Applied, Recovered and Failed are those of Chaos Mesh. */
export function decideEvents(before: ChaosStatus | undefined, now: ChaosStatus): ExperimentEvent[] {
  const became = (type: string) =>
    isConditionTrue({ status: now }, type) && !isConditionTrue({ status: before }, type);
  const events: ExperimentEvent[] = [];
  const wasRunning = before?.experiment?.desiredPhase === 'Run';
  if (now.experiment?.desiredPhase === 'Run' && !wasRunning) {
    events.push(['Normal', 'Started', 'The experiment is running']);
  }
  const { reason, message = '' } = findCondition({ status: now }, 'Selected') ?? {};
  if (reason && reason !== findCondition({ status: before }, 'Selected')?.reason) {
    events.push(['Warning', reason, message]);
  }
  const known = new Set(injectedIds(before));
  const added = injectedIds(now).filter((id) => !known.has(id));
  if (added.length > 0) events.push(['Normal', 'Applied', `Hit ${listOf(added)}`]);
  if ((now.targets?.failed ?? 0) > (before?.targets?.failed ?? 0)) {
    events.push(['Warning', 'Failed', now.message ?? '']);
  }
  if (became('Paused')) events.push(['Normal', 'Paused', 'The experiment was paused']);
  if (became('AllRecovered') && isInProgress(before)) {
    events.push(['Normal', 'Recovered', 'The fault has ended on all nodes']);
  }
  if (
    (now.effect === 'NoEffect' || now.effect === 'Inconclusive') &&
    before?.effect !== now.effect
  ) {
    events.push(['Warning', now.effect, now.message ?? '']);
  }
  if (became('Finished')) {
    const counted = Object.entries(now.counters ?? {}).map(([name, count]) => `${name} ${count}`);
    events.push(['Normal', 'Finished', ['The experiment has finished', ...counted].join(', ')]);
  }
  return events;
}

function injectedIds(status: ChaosStatus | undefined): string[] {
  const records = status?.experiment?.containerRecords ?? [];
  return records.filter(({ phase }) => phase === 'Injected').map(({ id }) => id);
}

function listOf(names: readonly string[]): string {
  const more = names.length - NAMES_MAX;
  return names.slice(0, NAMES_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
