/** Compares the Injections of an experiment with its record. Pure. */

import { sameJson } from '../../../../resources/common/equality.ts';
import type { ExperimentRecordSpec, RecordedTarget } from '../../kinds/experiment-record.ts';
import type { Injection, InjectionSpec, Target } from '../../kinds/injection.ts';
import type { Plan } from '../common/targeting.ts';
import { reportsByKey, targetKey } from './decide-record.ts';

/** The part of an Injection's spec that follows from the record. */
type Assignment = Pick<InjectionSpec, 'nodeName' | 'targets' | 'addresses'>;

export type Order =
  | { readonly kind: 'create'; readonly spec: Assignment }
  | {
      readonly kind: 'patch';
      readonly injection: Injection;
      readonly spec: Partial<InjectionSpec>;
    };

/**
 * Returns the writes after which each node has an Injection for exactly its targets. The Injection
 * of a node without targets is told to stop.
 */
export function decideInjections(
  record: ExperimentRecordSpec,
  live: readonly Injection[],
  { plan, isRunning }: { readonly plan: Plan; readonly isRunning: boolean },
): Order[] {
  const due = isRunning ? record.targets.filter(({ done }) => done !== true) : [];
  const byNode = Map.groupBy(due, ({ nodeName }) => nodeName);
  const addresses = record.addresses && { addresses: record.addresses };
  const orders: Order[] = [];
  for (const injection of live) {
    const { spec } = injection;
    const targets = byNode.get(spec.nodeName)?.map(asTarget);
    byNode.delete(spec.nodeName);
    // A stop is never taken back: the node gets a new Injection when this one has ended.
    if (spec.stop) continue;
    if (targets === undefined || (plan.course === 'instant' && hasReportedAll(injection))) {
      orders.push({ kind: 'patch', injection, spec: { stop: true } });
    } else if (!sameJson(spec.targets, targets) || !sameJson(spec.addresses, record.addresses)) {
      orders.push({ kind: 'patch', injection, spec: { targets, ...addresses } });
    }
  }
  for (const [nodeName, targets] of byNode) {
    if (nodeName === undefined) continue;
    const spec = { nodeName, targets: targets.map(asTarget), ...addresses };
    orders.push({ kind: 'create', spec });
  }
  return orders;
}

function asTarget({ id, selectorKey, pod, container }: RecordedTarget): Target {
  return { id, selectorKey, ...(pod && { pod }), ...(container && { container }) };
}

function hasReportedAll({ spec, status }: Injection): boolean {
  const reports = reportsByKey(status?.targets);
  return spec.targets.every((target) => reports.has(targetKey(target)));
}
