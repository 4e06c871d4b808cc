/** Explains why a Namespace stays Terminating. */

import { customKindOf, sweptKinds } from '../../../../agents/cluster/common/cluster-kinds.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Namespace } from '../../../resources/generated/kinds.ts';
import { allKinds } from '../../../resources/registry.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { kubectl } from '../common/commands.ts';
import {
  causedBy,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  msSince,
  PATIENCE_MS,
} from '../common/diagnosis.ts';
import type { Diagnosis, Explainer, World } from '../common/explainer.ts';
import { readable } from '../common/lookups.ts';
import { refOf, titleOf } from '../common/refs.ts';

/** How many remaining objects of each kind are examined to find out why they remain. */
const ASKED_MAX = 3;

export const namespaceExplainer: Explainer<Namespace> = {
  mayHaveProblem: ({ metadata }) => metadata.deletionTimestamp !== undefined,
  *explain(namespace, world) {
    return diagnose(namespace, yield* evaluate(namespace, world));
  },
};

function* evaluate(namespace: Namespace, world: World): Steps<Finding> {
  const title = titleOf(namespace);
  const { name, deletionTimestamp } = namespace.metadata;
  if (!deletionTimestamp) return fine('Active', `${title} is active`);
  const obstacles = (namespace.status?.conditions ?? []).filter(({ status }) => status === 'True');
  const evidence = obstacles.map(conditionEvidence);
  if (msSince(world, deletionTimestamp) < PATIENCE_MS)
    return { ...fine('Terminating', `${title} is being deleted`), evidence };
  const effect = `${title} is stuck terminating`;
  const root = yield* findRemaining(name, world);
  if (root) return { ...causedBy(root, effect), evidence: [...root.evidence, ...evidence] };
  const [first] = obstacles;
  const remedy =
    first?.reason === 'DiscoveryFailed'
      ? { text: 'Repair or delete the unavailable APIService', command: 'kubectl get apiservices' }
      : {
          text: 'Look at its finalizers and conditions',
          command: kubectl('get', refOf(namespace), '-o', 'yaml'),
        };
  const finalizers = [
    ...(namespace.spec?.finalizers ?? []),
    ...(namespace.metadata.finalizers ?? []),
  ];
  const cause = `${effect}: ${first?.message ?? `it waits for the finalizer ${finalizers.join(', ')}`}`;
  return { severity: 'warning', reason: 'NamespaceStuck', cause, evidence, remedies: [remedy] };
}

/** The diagnosis of an object that outlasts its deletion. */
function* findRemaining(namespace: string, world: World): Steps<Diagnosis | undefined> {
  const custom = world.client.definitionOutlines().list().map(customKindOf);
  for (const { kind, namespaced } of [...sweptKinds(allKinds), ...custom]) {
    if (!namespaced) continue;
    const objects = (yield* readable(world, kind, namespace)) as KubeObject[];
    const deleted = objects.filter(({ metadata }) => metadata.deletionTimestamp);
    for (const object of deleted.slice(0, ASKED_MAX)) {
      const diagnosis = yield* world.explain(refOf(object));
      if (diagnosis && isFault(diagnosis)) return diagnosis;
    }
  }
  return undefined;
}
