/**
 * The disruption controller: updates the status of PodDisruptionBudgets, which admits or refuses
 * evictions.
 */

import { formatKey, keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, InformerEvent } from '../../../src/client/types.ts';
import { runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { controllerOf } from '../../common/owners.ts';
import { writeStatus } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { addOwnerIndex, ownedBy } from '../common/owner-index.ts';
import { addLabelIndex, candidatePods } from '../common/pod-index.ts';
import { addSelectorIndex, selecting } from '../common/selector-index.ts';
import { decideBudget, type Scaled } from './decide-disruption.ts';

const NAME = 'disruption';
/** The resize of an owner with this many pods queues all budgets of its namespace. */
const READ_MAX = 200;

type Sized = KubeObject & { readonly spec: { readonly replicas?: number | undefined } };

/** Creates the disruption controller. */
export function createDisruptionController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'controllermanager', account: 'disruption-controller' },
    (context) => {
      const { client, clock } = context;
      const budgets = client.informer('PodDisruptionBudget');
      addSelectorIndex(budgets);
      addLabelIndex(client.informer('Pod'));
      addOwnerIndex(client.informer('Pod'));
      addOwnerIndex(client.informer('ReplicaSet'));
      const keysOfPod = (pod: Pod) => selecting(budgets, pod).map(keyOf);
      const keysOfOwner = (owner: Sized): string[] => {
        const { namespace } = owner.metadata;
        if (budgets.keys(namespace).next().done) return [];
        // A listener cannot pause, so it reads few pods.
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
          // Percentages refer to the sizes of these.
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
        ],
        reconcile: async (key) => {
          const budget = budgets.get(parseKey(key));
          if (!budget || budget.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
          const { namespace = '' } = budget.metadata;
          const steps = decideBudget(budget, {
            pods: candidatePods(
              client.informer('Pod'),
              namespace,
              budget.spec.selector?.matchLabels,
            ),
            scaledAbove: (pod) => scaledAbove(client, pod),
            nowMs: clock.nowMs(),
          });
          const { status, againMs } = await runInSharedBudget(context, steps);
          await writeStatus(client, 'PodDisruptionBudget', budget, status);
          return againMs === undefined ? { kind: 'done' } : { kind: 'again', afterMs: againMs + 1 };
        },
      }).stopped;
    },
  );
}

/**
 * A new one has no pods yet: its pods trigger their budgets themselves, as they do when their
 * controller changes.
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

function scaledAbove(client: Client, pod: Pod): Scaled | undefined {
  const owner = controllerOf(pod);
  if (owner === undefined) return undefined;
  const key = { namespace: pod.metadata.namespace ?? '', name: owner.name };
  const sized = (found: { spec: { replicas?: number | undefined } } | undefined, uid: string) =>
    found === undefined ? undefined : { uid, replicas: found.spec.replicas ?? 1 };
  switch (owner.kind) {
    case 'ReplicaSet': {
      const replicaSet = client.informer('ReplicaSet').get(key);
      const parent = replicaSet && controllerOf(replicaSet);
      if (parent?.kind !== 'Deployment') return sized(replicaSet, owner.uid);
      const deployment = client.informer('Deployment').get({ ...key, name: parent.name });
      return sized(deployment, parent.uid);
    }
    case 'ReplicationController':
    case 'StatefulSet':
      return sized(client.informer(owner.kind).get(key), owner.uid);
    default:
      return undefined;
  }
}
