/**
 * The disruption controller: updates the status of PodDisruptionBudgets, which admits or refuses
 * evictions.
 */

import { formatKey, keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { Pod, PodDisruptionBudget } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { writeStatus } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addOwnerIndex, ownedBy } from '../common/owner-index.ts';
import { servingPods } from '../common/places.ts';
import { addLabelIndex, candidatePods } from '../common/pod-index.ts';
import { addSelectorIndex, selecting } from '../common/selector-index.ts';
import { decideBudget, needsSizes } from './decide-disruption.ts';
import { customSizes, workloadSize } from './owner-sizes.ts';

const NAME = 'disruption';
/**
 * The most pods of a resized owner that are read to find their budgets. For an owner with this many
 * pods or more, all budgets of the namespace are queued instead.
 */
const READ_MAX = 200;
/** Custom resources are not watched, so their scale is read again after this time. */
const CUSTOM_SCALE_PERIOD_MS = 15_000;

type Sized = KubeObject & { readonly spec: { readonly replicas?: number | undefined } };

/** Creates the disruption controller. */
export function createDisruptionController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'controllermanager', account: 'disruption-controller' },
    (context) => {
      const { client } = context;
      const budgets = client.informer('PodDisruptionBudget');
      addSelectorIndex(budgets);
      addLabelIndex(client.informer('Pod'));
      addOwnerIndex(client.informer('Pod'));
      addOwnerIndex(client.informer('ReplicaSet'));
      const keysOfPod = (pod: Pod) => selecting(budgets, pod).map(keyOf);
      const keysOfOwner = (owner: Sized): string[] => {
        const { namespace } = owner.metadata;
        if (budgets.keys(namespace).next().done) return [];
        // An informer listener cannot yield to the event loop, so limit how many pods it reads.
        const pods = ownedBy(client.informer('Pod'), owner).take(READ_MAX).toArray();
        if (pods.length < READ_MAX) return pods.flatMap(keysOfPod);
        return budgets.keys(namespace).map(formatKey).toArray();
      };
      return runReconciler({
        ...context,
        name: NAME,
        watches: [
          { kind: 'PodDisruptionBudget', keys: OWN_KEY },
          { kind: 'Pod', keys: keysOfPod, since: 'now' },
          // Percentages and maxUnavailable refer to the sizes of these four kinds.
          {
            kind: 'Deployment',
            keys: (deployment) =>
              ownedBy(client.informer('ReplicaSet'), deployment).flatMap(keysOfOwner).toArray(),
            filter: resizes,
            since: 'now',
          },
          { kind: 'ReplicaSet', keys: keysOfOwner, filter: resizes, since: 'now' },
          { kind: 'ReplicationController', keys: keysOfOwner, filter: resizes, since: 'now' },
          { kind: 'StatefulSet', keys: keysOfOwner, filter: resizes, since: 'now' },
          // This cache must be synced; its changes trigger nothing.
          { kind: 'CustomResourceDefinition', keys: () => [], filter: () => false },
        ],
        reconcile: async (key) => {
          const budget = budgets.get(parseKey(key));
          if (!budget || budget.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
          return syncBudget(context, budget);
        },
      }).stopped;
    },
  );
}

async function syncBudget(
  context: ControllerContext,
  budget: PodDisruptionBudget,
): Promise<ReconcileResult> {
  const { client, clock, events } = context;
  const { metadata, spec } = budget;
  const { namespace = '' } = metadata;
  const candidates = candidatePods(client.informer('Pod'), namespace, spec.selector?.matchLabels);
  const isSelected = (pod: Pod) => matchesLabelSelector(spec.selector, pod.metadata.labels);
  const pods = await runInSharedBudget(context, collect(candidates, isSelected));
  const custom = await customSizes(context, needsSizes(budget) ? pods : []);
  const steps = decideBudget(budget, {
    pods: servingPods(pods),
    scaledAbove: (owner) => custom.get(owner.uid) ?? workloadSize(client, namespace, owner),
    nowMs: clock.nowMs(),
  });
  const { status, againMs = Infinity, unmanaged } = await runInSharedBudget(context, steps);
  const isNews = await writeStatus(client, 'PodDisruptionBudget', budget, status);
  if (isNews && unmanaged > 0) {
    const subject = { apiVersion: 'policy/v1', kind: 'PodDisruptionBudget', metadata };
    const text =
      'expectedPods leaves out the selected pods that have no controller; set minAvailable to a number to protect them';
    events.event(subject, 'Warning', 'UnmanagedPods', text);
  }
  const afterMs = Math.min(againMs + 1, custom.size > 0 ? CUSTOM_SCALE_PERIOD_MS : Infinity);
  return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
}

/**
 * True if the event may change the size that a budget expects. A new owner is ignored: it has no
 * pods yet, and pods queue their budgets themselves when they appear or change controller.
 */
function resizes(event: InformerEvent<Sized>): boolean {
  if (event.type !== 'modified') return event.type === 'deleted';
  const { object, previous } = event;
  return (
    object.spec.replicas !== previous.spec.replicas ||
    object.metadata.uid !== previous.metadata.uid ||
    controllerOf(object)?.uid !== controllerOf(previous)?.uid
  );
}
