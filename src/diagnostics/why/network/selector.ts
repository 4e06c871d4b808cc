/** Explains a Service whose selector matches no pod: a workload without pods, or a typo. */

import { isPodActive } from '../../../../agents/cluster/common/pods.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { nearMiss } from '../../../lib/near-miss.ts';
import type { Pod, Service } from '../../../resources/generated/kinds.ts';
import { kubectl, kubectlIn } from '../common/commands.ts';
import { causedBy, type Finding, fine, isNew } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { readable } from '../common/lookups.ts';
import { refOf, titleOf } from '../common/refs.ts';

type Label = readonly [key: string, value: string];
/** A pod that the selector was probably meant to match, with the labels in question. */
type Meant = { readonly pod: Pod; readonly labels: readonly Label[]; readonly score: number };

export const NO_MATCH_REASON = 'SelectorMatchesNothing';

/** Longer selectors are not searched for typos. */
const SELECTOR_LABELS_MAX = 16;
/**
 * Scores for `findMeant`. An equal label is weak evidence, since all pods of a release may share
 * it. A label that differs only by a typo is the strongest.
 */
const SCORE = { equal: 1, typo: 2 };

/** The finding of a Service that selects no running pod. */
export function* evaluateSelector(service: Service, world: World): Steps<Finding> {
  const { namespace = '' } = service.metadata;
  const selector = Object.entries(service.spec.selector ?? {});
  for (const kind of ['Deployment', 'StatefulSet', 'DaemonSet'] as const) {
    const workload = (yield* readable(world, kind, namespace)).find(({ spec }) =>
      selector.every(([key, value]) => spec.template.metadata?.labels?.[key] === value),
    );
    const root = workload && (yield* world.explain(refOf(workload)));
    if (!workload || !root) continue;
    const effect = `${titleOf(service)} has no pod`;
    if ('replicas' in workload.spec && workload.spec.replicas === 0) {
      const command = kubectl('scale', root.subject, '--replicas=1');
      const cause = `${effect}: ${titleOf(workload)} is scaled to zero`;
      return { ...fine('ScaledToZero', cause), remedies: [{ text: 'Start a pod', command }] };
    }
    return root.severity === 'ok'
      ? fine('NoPods', `${effect}: ${root.cause}`)
      : causedBy(root, effect);
  }
  const cause = `The selector ${format(selector)} of ${titleOf(service)} matches no pod`;
  const meant = yield* findMeant(selector, yield* readable(world, 'Pod', namespace));
  const reason = NO_MATCH_REASON;
  // Only an exposed Service gets an error. An internal Service may rightly match nothing, such as
  // the Service for a database's replicas while there are none.
  const isExposed = service.spec.type === 'NodePort' || service.spec.type === 'LoadBalancer';
  const severity = isExposed && !isNew(world, service) ? 'error' : 'warning';
  if (!meant) {
    const command = kubectlIn(namespace, 'get', 'pods', '--show-labels');
    const remedies = [
      { text: 'Start its pods in this namespace, or correct the selector', command },
    ];
    return { severity: isNew(world, service) ? 'ok' : severity, reason, cause, remedies };
  }
  const { pod, labels, score } = meant;
  const all = format(Object.entries(pod.metadata.labels ?? {}));
  return {
    severity: score > selector.length ? 'error' : severity,
    reason,
    cause: `${cause}; pod ${pod.metadata.name} has ${format(labels)}`,
    evidence: [{ text: `${titleOf(pod)} has the labels ${all}`, object: refOf(pod) }],
    remedies: [
      {
        text: 'If that pod is meant',
        command: kubectl('set selector', refOf(service), format(labels)),
      },
    ],
  };
}

/** The pod that comes closest, among those that miss at most one label by more than a typo. */
function* findMeant(selector: readonly Label[], pods: readonly Pod[]): Steps<Meant | undefined> {
  if (selector.length > SELECTOR_LABELS_MAX) return undefined;
  let best: Meant | undefined;
  for (const pod of pods.filter(isPodActive)) {
    const own = pod.metadata.labels ?? {};
    const labels: Label[] = [];
    let score = 0;
    for (const [key, value] of selector) {
      const ownKey = Object.hasOwn(own, key) ? key : nearMiss(key, Object.keys(own));
      const ownValue = ownKey === undefined ? undefined : own[ownKey];
      if (ownKey === undefined || ownValue === undefined) continue;
      if (ownValue !== value && !isTypoOf(value, ownValue)) continue;
      labels.push([ownKey, ownValue]);
      score += ownKey === key && ownValue === value ? SCORE.equal : SCORE.typo;
    }
    if (labels.length >= selector.length - 1 && score > (best?.score ?? 0))
      best = { pod, labels, score };
    yield;
  }
  return best;
}

/**
 * A difference in digits alone is not a typo: a Service for `v2` may be waiting while the pods of
 * `v1` run.
 */
function isTypoOf(value: string, meant: string): boolean {
  const withoutDigits = (text: string) => text.replaceAll(/\d/g, '');
  return withoutDigits(value) !== withoutDigits(meant) && nearMiss(value, [meant]) !== undefined;
}

function format(labels: readonly Label[]): string {
  return labels.map(([key, value]) => `${key}=${value}`).join(',');
}
