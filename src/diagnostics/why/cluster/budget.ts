/** Explains why a PodDisruptionBudget allows no eviction. That is a problem only during a drain. */

import { isPodActive, isPodReady } from '../../../../agents/cluster/common/pods.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { PodDisruptionBudget as Budget, Pod } from '../../../resources/generated/kinds.ts';
import { patching } from '../common/commands.ts';
import {
  causedBy,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  unknown,
} from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { readable } from '../common/lookups.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { groupPods } from '../common/selected-pods.ts';

export const budgetExplainer: Explainer<Budget> = {
  mayHaveProblem: ({ status }) => !status?.disruptionsAllowed,
  *explain(budget, world) {
    const evidence = (budget.status?.conditions ?? []).map(conditionEvidence);
    return diagnose(budget, { evidence, ...(yield* evaluate(budget, world)) });
  },
};

function* evaluate(budget: Budget, world: World): Steps<Finding> {
  const title = titleOf(budget);
  const {
    disruptionsAllowed = 0,
    currentHealthy = 0,
    desiredHealthy = 0,
    expectedPods = 0,
  } = budget.status ?? {};
  const state = `it needs ${countOf(desiredHealthy, 'ready pod')} and has ${currentHealthy}`;
  if (disruptionsAllowed > 0)
    return fine(
      'DisruptionsAllowed',
      `${title} allows ${countOf(disruptionsAllowed, 'eviction')}: ${state}`,
    );
  const counts = (pod: Pod) => isPodActive(pod) && world.mayRead(refOf(pod));
  const { active, unready } = yield* groupPods(
    world,
    { namespace: budget.metadata.namespace, selector: budget.spec?.selector },
    { active: counts, unready: (pod) => !isPodReady(pod) && counts(pod) },
  );
  if (active.count === 0 && expectedPods === 0)
    return unknown('NoPods', `${title} protects nothing: its selector matches no running pod`);
  const nodes = (yield* readable(world, 'Node')).filter(({ spec }) => spec?.unschedulable);
  const drained = nodes.find(({ metadata }) => active.nodes.has(metadata.name));
  const effect = `${title} ${drained ? `blocks the drain of node ${drained.metadata.name}` : 'allows no eviction'}`;
  const [first] = unready.sample;
  const root = first && (yield* world.explain(refOf(first)));
  if (root && isFault(root)) return causedBy(root, effect);
  if (currentHealthy < expectedPods) return fine('WaitingForPods', `${effect} for now: ${state}`);
  const change = patching(refOf(budget), { spec: { minAvailable: null, maxUnavailable: 1 } });
  return {
    severity: drained ? 'error' : 'ok',
    reason: 'BudgetBlocks',
    cause: `${effect}: ${state}`,
    remedies: [{ text: 'Add a replica, or allow one pod to be unavailable', ...change }],
  };
}
