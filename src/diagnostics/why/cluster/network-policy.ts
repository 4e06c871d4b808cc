/** Explains a NetworkPolicy, which has no status: by the pods that it selects, and their nodes. */

import { isPodActive } from '../../../../agents/cluster/common/pods.ts';
import { isNodeReady } from '../../../../agents/common/host-state.ts';
import { refusedRulesOf } from '../../../../agents/node/common/rules-condition.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { NetworkPolicy } from '../../../resources/generated/kinds.ts';
import { diagnose, type Finding, fine, unknown } from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { mayReadAll, warningsOf } from '../common/lookups.ts';
import { countOf, titleOf } from '../common/refs.ts';
import { groupPods } from '../common/selected-pods.ts';

export const networkPolicyExplainer: Explainer<NetworkPolicy> = {
  // Not listed in the overview, which already shows the problems of nodes.
  candidates: () => [],
  mayHaveProblem: () => false,
  *explain(policy, world) {
    return diagnose(policy, {
      ...(yield* evaluate(policy, world)),
      evidence: warningsOf(world, policy),
    });
  },
};

function* evaluate(policy: NetworkPolicy, world: World): Steps<Finding> {
  const title = titleOf(policy);
  const { namespace } = policy.metadata;
  if (world.networkPolicy === false) {
    const cause = `${title} is not enforced: this node runs with --network-policy false`;
    return { severity: 'warning', reason: 'NotEnforced', cause };
  }
  if (!mayReadAll(world, 'Pod', namespace))
    return unknown('PodsHidden', `You may not read the pods of ${title}`);
  const { pods } = yield* groupPods(
    world,
    { namespace, selector: policy.spec?.podSelector ?? {} },
    { pods: (pod) => isPodActive(pod) && !!pod.spec.nodeName && !pod.spec.hostNetwork },
  );
  if (pods.count === 0) return unknown('NoPods', `${title} selects no pod of the pod network`);
  const cause = `${title} selects ${countOf(pods.count, 'pod')}`;
  for (const name of pods.nodes) {
    yield;
    const node = world.client.informer('Node').get({ name: name ?? '' });
    if (!node || !isNodeReady(node) || refusedRulesOf(node))
      return unknown('NotObserved', `${cause}, but node ${name} does not confirm its rules`);
  }
  const [warning] = warningsOf(world, policy);
  return fine(
    'NoProblemReported',
    warning ? `${cause}; its last warning was ${warning.text}` : cause,
  );
}
