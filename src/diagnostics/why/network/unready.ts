/** Explains a Service that has pods, of which none is ready. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import type { Pod, Service } from '../../../resources/generated/kinds.ts';
import { kubectl } from '../common/commands.ts';
import {
  causedBy,
  type Finding,
  fine,
  isFault,
  isNew,
  msSince,
  unreadyMs,
} from '../common/diagnosis.ts';
import type { Diagnosis, World } from '../common/explainer.ts';
import { lookUp } from '../common/lookups.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import type { PodGroup } from '../common/selected-pods.ts';
import { sourceOf } from '../common/source.ts';
import { startupAllowanceMs } from '../common/startup-probes.ts';

/**
 * How long a starting pod may be unready, or its Deployment unavailable, before a Service without
 * a ready pod reports the slow start as a problem (see `maybeLate`).
 */
const START_PATIENCE_MS = 30_000;

/** The finding has the reason `PodsStarting` as long as the lack of ready pods is not a problem. */
export function* evaluateUnready(service: Service, pods: PodGroup, world: World): Steps<Finding> {
  const effect = `${titleOf(service)} has no ready pod`;
  let minor: Finding | undefined;
  let late: Diagnosis | undefined;
  for (const pod of pods.sample) {
    const root = yield* world.explain(refOf(pod));
    if (!root || root.reason === 'Finishing') continue;
    // A warning for a single pod becomes an error here, since no other pod serves.
    if (root.severity === 'warning') minor ??= { ...causedBy(root, effect), severity: 'error' };
    else if (isFault(root)) return causedBy(root, effect);
    else if (late?.severity !== 'error') late = maybeLate(root, pod, world) ?? late;
  }
  if (minor) return minor;
  if (late && !isNew(world, service)) return causedBy(late, effect);
  return fine('PodsStarting', `${effect} yet: ${countOf(pods.count, 'pod')} starting`);
}

/**
 * Returns the diagnosis of a pod that takes too long to start, or undefined. It has the reason and
 * culprit that the pod's own problem will have later, so that one alert covers both. It is only a
 * warning until the time that the pod's startup probe allows has passed on top of
 * START_PATIENCE_MS.
 */
function maybeLate(root: Diagnosis, pod: Pod, world: World): Diagnosis | undefined {
  const overdueMs = Math.max(unreadyMs(world, pod), unavailableMs(pod, world)) - START_PATIENCE_MS;
  if (overdueMs < 0) return undefined;
  const describe = { text: 'Follow its Events', command: kubectl('describe', refOf(pod)) };
  return {
    culprit: sourceOf(pod, world),
    ...root,
    severity: overdueMs < startupAllowanceMs(pod) ? 'warning' : 'error',
    reason: root.reason === 'Starting' ? 'SlowStart' : root.reason,
    remedies: root.remedies.length > 0 ? root.remedies : [describe],
  };
}

/**
 * How long the pod's Deployment has been unavailable. Pods that are replaced again and again are
 * always young, so their own age does not show this.
 */
function unavailableMs(pod: Pod, world: World): number {
  const source = sourceOf(pod, world);
  const owner = source.kind === 'Deployment' ? lookUp(world, 'Deployment', source) : 'missing';
  const available = typeof owner === 'string' ? undefined : findCondition(owner, 'Available');
  return available?.status === 'False' ? msSince(world, available.lastTransitionTime) : 0;
}
