/** Joins the faults that failed with the weaknesses that can explain them. Pure. */

import type { GameDay, StepStatus } from '../../../kinds/game-day.ts';
import type { GameDayFault, SteadyProbe } from '../../../kinds/schemas/game-day.ts';
import type { PodSelector } from '../../../kinds/schemas/pod-faults.ts';
import type { Advice } from '../report/report.ts';
import { type Application, isHit, isSelected } from './application.ts';
import { type Weakness, weaknessesOf } from './weaknesses.ts';
import { nameOf, type PlacedWorkload } from './workloads.ts';

/** The actions of NodeChaos after which the node's pods do not answer. */
const NODE_LOST = ['partition', 'reboot', 'power-cut'];

/**
 * Returns the weaknesses that explain a failed step first. The other weaknesses of the tested
 * workloads follow, with an empty `faults`.
 */
export function adviseOn({ spec, status }: GameDay, application: Application): Advice[] {
  const advice = new Map<string, Advice>();
  const add = (weakness: Weakness, ...faults: readonly string[]) => {
    const known = advice.get(weakness.problem)?.faults ?? [];
    advice.set(weakness.problem, { ...weakness, faults: [...new Set([...known, ...faults])] });
  };
  for (const step of status?.steps ?? []) {
    const fault = spec.faults.find(({ name }) => name === step.name);
    const probe = spec.steadyState.find(({ name }) => name === step.probe);
    if (step.phase !== 'Failed' || fault === undefined) continue;
    for (const weakness of explain(step, { fault, probe }, application)) add(weakness, step.name);
  }
  for (const weakness of application.subjects.flatMap(weaknessesOf)) add(weakness);
  return [...advice.values()];
}

function explain(
  step: StepStatus,
  { fault, probe }: { readonly fault: GameDayFault; readonly probe: SteadyProbe | undefined },
  application: Application,
): Weakness[] {
  const all = [...application.subjects, ...application.others];
  if (fault.kind === 'NodeChaos') return explainNode(step, probe, application);
  const hit = all.filter((one) => isHit(one, fault));
  if (fault.kind === 'NetworkChaos' && fault.spec['target']) {
    const { selector } = fault.spec['target'] as PodSelector;
    const targets = all.filter((one) => isSelected(one, selector)).map(nameOf);
    const dependency = targets.join(', ') || `the target of ${fault.name}`;
    return hit.map((one) => ofDependency(one, dependency, step));
  }
  if (fault.kind !== 'PodChaos') return [];
  // If the fault takes every pod, more pods would not help.
  const takesAll = fault.spec['mode'] === 'all';
  return hit.flatMap((workload) => {
    const found = pick(workload, 'NoReadinessProbe', ...(takesAll ? [] : ['OneReplica' as const]));
    return found.length > 0 || takesAll ? found : requestsLost(workload, step);
  });
}

function explainNode(
  step: StepStatus,
  probe: SteadyProbe | undefined,
  { subjects, others }: Application,
): Weakness[] {
  const { action = '', targets = [] } = step;
  const isTarget = (node: string) => targets.includes(node);
  // `nodes` was read before the first fault, and an earlier fault may have moved a pod since. If a
  // workload's own `ready` probe broke, assume that it had a pod on the target node.
  const isUnready = ({ kind, name }: PlacedWorkload) =>
    probe?.ready?.kind === kind && probe.ready.name === name;
  const touched = [...subjects, ...others].filter(
    (one) => one.nodes.some(isTarget) || isUnready(one),
  );
  const found = touched.flatMap((workload) => [
    ...pick(workload, 'OneReplica', 'OneNode'),
    ...(action === 'drain' ? pick(workload, 'NoBudget', 'NoReadinessProbe') : []),
  ]);
  if (found.length > 0 || !NODE_LOST.includes(action)) return found;
  return touched
    .filter((one) => subjects.includes(one) && !one.nodes.every(isTarget))
    .flatMap((one) => requestsLost(one, step));
}

function pick(workload: PlacedWorkload, ...wanted: readonly Advice['weakness'][]): Weakness[] {
  return weaknessesOf(workload).filter(({ weakness }) => wanted.includes(weakness));
}

function requestsLost(workload: PlacedWorkload, { reason }: StepStatus): Weakness[] {
  if (reason !== 'ErrorsAboveLimit' || workload.nodes.length < 2) return [];
  return [
    {
      weakness: 'RequestsLost',
      workload: nameOf(workload),
      problem: `A lost pod of ${nameOf(workload)} gets its share of the requests until the loss is noticed.`,
      remedy: 'Let clients retry, or add replicas to make the share smaller',
      commands: [],
    },
  ];
}

function ofDependency(workload: PlacedWorkload, dependency: string, step: StepStatus): Weakness {
  const common = { workload: nameOf(workload), commands: [] };
  if (step.action === 'partition') {
    const isStuck = step.reason === 'NotRecovered';
    return {
      ...common,
      weakness: 'DependencyRequired',
      problem: `${nameOf(workload)} ${isStuck ? 'does not recover after it has lost' : 'fails while it cannot reach'} ${dependency}.`,
      remedy: isStuck
        ? 'Let it close connections that do not answer, and open new ones'
        : 'Give those calls a short timeout, and answer without them or from a cache',
    };
  }
  return {
    ...common,
    weakness: 'DependencySlow',
    problem: `${nameOf(workload)} fails or is too slow on a bad network to ${dependency}.`,
    remedy:
      'Make fewer calls in a row, reuse connections, and set a deadline for all of them together',
  };
}
