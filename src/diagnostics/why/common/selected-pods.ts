/** What explanations need of the pods of a selector, which may be too many to hold at once. */

import { candidatePods } from '../../../../agents/cluster/common/pod-index.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { LabelSelector, Pod } from '../../../resources/generated/kinds.ts';
import type { WhyContext } from './explainer.ts';

/** The most pods of a group that are kept for closer examination. */
const SAMPLE_MAX = 5;

export type PodGroup = {
  count: number;
  /** The first SAMPLE_MAX pods of the group. */
  readonly sample: Pod[];
  readonly nodes: Set<string | undefined>;
};

export type Selection = {
  readonly namespace: string | undefined;
  readonly selector: LabelSelector | undefined;
};

/** For each of `tests`, the selected pods that pass it, whether or not the user may get them. */
export function* groupPods<K extends string>(
  world: WhyContext,
  { namespace = '', selector }: Selection,
  tests: Readonly<Record<K, (pod: Pod) => boolean>>,
): Steps<Record<K, PodGroup>> {
  const names = Object.keys(tests) as K[];
  const groups = {} as Record<K, PodGroup>;
  for (const name of names) groups[name] = { count: 0, sample: [], nodes: new Set() };
  for (const pod of candidatePods(world.client.informer('Pod'), namespace, selector?.matchLabels)) {
    yield;
    if (!matchesLabelSelector(selector, pod.metadata.labels)) continue;
    for (const name of names.filter((one) => tests[one](pod))) {
      if (groups[name].count++ < SAMPLE_MAX) groups[name].sample.push(pod);
      groups[name].nodes.add(pod.spec.nodeName);
    }
  }
  return groups;
}
