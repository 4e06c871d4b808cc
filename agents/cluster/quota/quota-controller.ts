/**
 * The quota controller: recounts the usage of a ResourceQuota when its limits are new or changed, and
 * when an object is deleted or shrinks. Increases are charged by admission, together with the write
 * itself, and verified a little later.
 *
 * Nothing is missed between the two. A count is written on condition that the quota is unchanged,
 * and every create in its namespace is conditional on the quota, too. Only creates decided before
 * the quota had limits can commit between a first count and its write; hence a second count after
 * each change of the limits.
 */

import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { heldSpec, sameResources } from '../../../src/resources/core/pod/resize.ts';
import { countQuota, type Stock } from '../../../src/resources/core/quota/charge.ts';
import { chargedUntilMs } from '../../../src/resources/core/quota/pod-usage.ts';
import { isBounded } from '../../../src/resources/core/quota/scopes.ts';
import type { KubeObject, ResourceKind } from '../../../src/resources/types.ts';
import type { Pod, ResourceQuota } from '../../common/kinds.ts';
import { sameStatus, writeStatus } from '../../common/writes.ts';
import {
  KindsInUse,
  metadataInformer,
  type SweptKind,
  sweptKinds,
} from '../common/cluster-kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';

export type QuotaOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
};

type Part = 'spec' | 'status';

const NAME = 'quota';
/** Deletions come in bursts; one count covers all within this time. */
const GATHER_MS = 50;
/**
 * The delay before a change of `used` is verified by a recount. Every create changes `used`, and a
 * recount for each would make the cost of a create grow with the namespace.
 */
const VERIFY_MS = 5000;

/** Kinds whose usage may decrease with an update, and the parts from which the usage follows. */
const SHRINKING: ReadonlyMap<string, readonly Part[]> = new Map([
  ['Service', ['spec']],
  // A claim's status has its allocated size and its current attributes class.
  ['PersistentVolumeClaim', ['spec', 'status']],
]);

/** Creates the quota controller. */
export function createQuotaController(deps: ControllerDeps, options: QuotaOptions) {
  const builtIn = sweptKinds(options.kinds);
  return controller(deps, { name: NAME, component: 'resourcequota-controller' }, (context) =>
    run(context, builtIn),
  );
}

async function run(context: ControllerContext, builtIn: readonly SweptKind[]): Promise<void> {
  const { client, signal } = context;
  for (const { kind } of builtIn) await client.informer(kind).whenSynced(signal);
  const reconciler = runReconciler({
    ...context,
    name: NAME,
    watches: [
      {
        kind: 'ResourceQuota',
        keys: ({ metadata }) => [metadata.namespace ?? ''],
        filter: changesLimits,
      },
    ],
    reconcile: (namespace) => reconcile(context, kinds.all(), namespace),
  });
  const kinds = new KindsInUse(client, builtIn, (kind) => watchReturns(context, kind, reconciler));
  try {
    await reconciler.stopped;
  } finally {
    kinds.stop();
  }
}

function changesLimits(event: InformerEvent<ResourceQuota>): boolean {
  const limitsOf = ({ metadata, spec, status }: ResourceQuota) => [
    metadata.uid,
    spec,
    status?.hard,
  ];
  return event.type !== 'modified' || !sameStatus(limitsOf(event.object), limitsOf(event.previous));
}

function watchReturns(
  { client }: ControllerContext,
  { kind, namespaced }: SweptKind,
  reconciler: Reconciler,
): () => void {
  if (!namespaced) return () => {};
  const quotas = client.informer('ResourceQuota');
  const listener = (event: InformerEvent<KubeObject>) => {
    const { namespace = '' } = event.key;
    // Most namespaces have no quota: their objects need not be parsed.
    if (event.type === 'added' || quotas.list(namespace).length === 0) return;
    if (mayReleaseQuota(kind, event)) reconciler.addAfter(namespace, GATHER_MS);
    else if (kind === 'ResourceQuota') reconciler.addAfter(namespace, VERIFY_MS);
  };
  return metadataInformer(client, kind).subscribe(listener, undefined, { changesOnly: true });
}

async function reconcile(
  context: ControllerContext,
  kinds: readonly SweptKind[],
  namespace: string,
): Promise<ReconcileResult> {
  const { client, clock } = context;
  const nowMs = clock.nowMs();
  /** When the next terminating pod stops to be charged, whether its node confirms it or not. */
  let dueMs = Number.POSITIVE_INFINITY;
  const noteEnd = (pod: Pod): Pod => {
    if (chargedUntilMs(pod) > nowMs) dueMs = Math.min(dueMs, chargedUntilMs(pod));
    return pod;
  };
  const objectsOf = ({ kind }: SweptKind) =>
    kind === 'Pod'
      ? client.informer(kind).scan(namespace).map(noteEnd)
      : metadataInformer(client, kind).scan(namespace);
  const stocks = kinds
    .filter((kind) => kind.namespaced)
    .map((measured): Stock => ({ measured, objects: () => objectsOf(measured) }));
  let rebounded = false;
  for (const quota of client.informer('ResourceQuota').list(namespace)) {
    const status = await runInSharedBudget(context, countQuota(quota, stocks, nowMs));
    rebounded ||= !sameStatus(quota.status?.hard, status.hard);
    await writeStatus(client, 'ResourceQuota', quota, status);
  }
  if (rebounded) return { kind: 'again', afterMs: 0 };
  return dueMs === Number.POSITIVE_INFINITY
    ? { kind: 'done' }
    : { kind: 'again', afterMs: dueMs - clock.nowMs() };
}

/** True if the event may have released quota; the kind determines the object's type. */
function mayReleaseQuota(kind: string, event: InformerEvent<KubeObject>): boolean {
  switch (event.type) {
    case 'added':
      return false;
    case 'deleted':
      return true;
    case 'modified': {
      const { object, previous } = event;
      if (object.metadata.uid !== previous.metadata.uid) return true;
      if (kind === 'Pod') return !sameUsage(object as Pod, previous as Pod);
      const parts = SHRINKING.get(kind) ?? [];
      return parts.some((part) => !sameStatus(partOf(object, part), partOf(previous, part)));
    }
  }
}

function sameUsage(pod: Pod, previous: Pod): boolean {
  if (chargedUntilMs(pod) !== chargedUntilMs(previous)) return false;
  // A pod that gets a deadline leaves the scope NotTerminating.
  if (isBounded(pod) !== isBounded(previous)) return false;
  // A pod of generation 1 was never resized.
  return pod.metadata.generation === 1 || sameResources(heldSpec(pod), heldSpec(previous));
}

function partOf(object: KubeObject, part: Part): unknown {
  return (object as KubeObject & Partial<Record<Part, unknown>>)[part];
}
