/**
 * The namespace controller: creates the namespaces that every cluster has, and empties terminating
 * ones.
 */

import type { Aggregator } from '../../../src/client/aggregated-client.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { InformerEvent, ReconcileResult } from '../../../src/client/types.ts';
import type { KubeObject, ResourceKind } from '../../../src/resources/types.ts';
import type { Namespace } from '../../common/kinds.ts';
import { createUnlessPresent, ifFound, sameStatus } from '../../common/writes.ts';
import {
  KindsInUse,
  metadataInformer,
  type SweptKind,
  sweptKinds,
} from '../common/cluster-kinds.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { emptyAggregated } from './aggregated-content.ts';
import {
  decideConditions,
  type EmptyingReport,
  FINALIZER,
  isEmpty,
  type Remaining,
  SYSTEM_NAMESPACES,
} from './decide-namespace.ts';
import { deleteAll } from './delete-all.ts';

export type NamespaceOptions = {
  /** Every kind the API serves. */
  readonly kinds: readonly ResourceKind[];
  /** Absent: aggregated APIs are left alone. */
  readonly aggregator?: Aggregator | undefined;
};

type Context = ControllerContext & Pick<NamespaceOptions, 'aggregator'>;

const NAME = 'namespace';
/** Interval of the check for remaining objects, even if no deletion was seen. */
const RECHECK_MS = 1000;

/** Creates the namespace controller. */
export function createNamespaceController(deps: ControllerDeps, options: NamespaceOptions) {
  const builtIn = sweptKinds(options.kinds);
  return controller(deps, { name: NAME, component: 'namespace-controller' }, async (context) => {
    const kinds = new KindsInUse(context.client, builtIn, (kind) =>
      watchDeletions(context, kind, (name) => reconciler.add(name)),
    );
    const namespaced = () => kinds.all().filter((kind) => kind.namespaced);
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [{ kind: 'Namespace', keys: ({ metadata }) => [metadata.name] }],
      reconcile: (key) =>
        reconcile({ ...context, aggregator: options.aggregator }, namespaced(), key),
    });
    for (const name of SYSTEM_NAMESPACES) reconciler.add(name);
    try {
      await reconciler.stopped;
    } finally {
      kinds.stop();
    }
  });
}

/** The deletion of the last object in a terminating namespace triggers its removal at once. */
function watchDeletions(
  { client }: ControllerContext,
  { kind, namespaced }: SweptKind,
  requeue: (namespace: string) => void,
): () => void {
  if (!namespaced) return () => undefined;
  const namespaces = client.informer('Namespace');
  const listener = ({ type, key }: InformerEvent<KubeObject>) => {
    if (type !== 'deleted') return;
    const name = key.namespace ?? '';
    const dying = namespaces.get({ name })?.metadata.deletionTimestamp !== undefined;
    if (dying) requeue(name);
  };
  return metadataInformer(client, kind).subscribe(listener, undefined, { changesOnly: true });
}

async function reconcile(
  context: Context,
  kinds: readonly SweptKind[],
  name: string,
): Promise<ReconcileResult> {
  const { client, clock } = context;
  const namespace = client.informer('Namespace').get({ name });
  if (!namespace) {
    if (SYSTEM_NAMESPACES.includes(name)) await createNamespace(context, name);
    return { kind: 'done' };
  }
  if (namespace.metadata.deletionTimestamp === undefined) return { kind: 'done' };
  if (!(namespace.spec?.finalizers ?? []).includes(FINALIZER)) return { kind: 'done' };
  const report = await empty(context, kinds, name);
  const present = namespace.status?.conditions ?? [];
  const conditions = decideConditions(present, report, clock.nowMs());
  const status = { phase: 'Terminating', conditions };
  let latest = namespace;
  if (!sameStatus(namespace.status, status)) {
    latest = await client.updateStatus('Namespace', { ...namespace, status });
  }
  if (!isEmpty(report)) return { kind: 'again', afterMs: RECHECK_MS };
  await finalize(context, latest);
  return { kind: 'done' };
}

async function createNamespace({ client }: ControllerContext, name: string): Promise<void> {
  const namespace: Namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
  await createUnlessPresent(client, 'Namespace', namespace);
}

async function finalize({ client }: ControllerContext, namespace: Namespace): Promise<void> {
  const finalizers = (namespace.spec?.finalizers ?? []).filter((one) => one !== FINALIZER);
  await ifFound(client.finalize({ ...namespace, spec: { ...namespace.spec, finalizers } }));
}

/**
 * Deletes pods first, since the objects they use should outlive them, then everything else; then
 * checks what is left.
 */
async function empty(
  context: Context,
  kinds: readonly SweptKind[],
  namespace: string,
): Promise<EmptyingReport> {
  const failures: string[] = [];
  const pods = kinds.filter(({ kind }) => kind === 'Pod');
  const others = kinds.filter(({ kind }) => kind !== 'Pod');
  for (const kind of occupied(context, pods, namespace)) {
    failures.push(...(await sweep(context, kind, namespace)));
  }
  if (occupied(context, pods, namespace).length > 0) {
    const remaining = await countRemaining(context, [...pods, ...others], namespace);
    // If the last pod ended during the count, the report may be empty. Do not return it then,
    // because the objects of aggregated APIs have not been deleted yet.
    if (!isEmpty({ remaining, failures })) return { remaining, failures };
  }
  for (const kind of occupied(context, others, namespace)) {
    failures.push(...(await sweep(context, kind, namespace)));
  }
  const { aggregator } = context;
  const remote = aggregator && (await emptyAggregated({ ...context, aggregator }, namespace));
  const remaining = await countRemaining(context, kinds, namespace);
  return {
    ...remote,
    remaining: remaining.concat(remote?.remaining ?? []),
    failures: failures.concat(remote?.failures ?? []),
  };
}

/**
 * The kinds that have objects in a terminating namespace, according to the local cache. A replica
 * that shows the namespace as terminating has applied every create that will ever succeed there, so
 * the cache may list too many kinds, but never too few.
 */
function occupied(
  { client }: ControllerContext,
  kinds: readonly SweptKind[],
  namespace: string,
): SweptKind[] {
  return kinds.filter(({ kind }) => !metadataInformer(client, kind).keys(namespace).next().done);
}

/** Deletes every object of a kind; returns the errors. */
async function sweep(
  { client }: ControllerContext,
  { kind }: SweptKind,
  namespace: string,
): Promise<string[]> {
  const { items } = await client.list(kind, { namespace });
  return deleteAll(items as readonly KubeObject[], (name, options) =>
    client.delete(kind, { namespace, name }, options),
  );
}

/**
 * Lists the remaining objects. The namespace is removed if there are none, so first make a read
 * through the API, which brings the local replica up to date.
 */
async function countRemaining(
  context: ControllerContext,
  kinds: readonly SweptKind[],
  namespace: string,
): Promise<Remaining[]> {
  const { client } = context;
  await ifFound(client.get('Namespace', { name: namespace }));
  return Promise.all(
    occupied(context, kinds, namespace).map(async ({ kind, plural, group }) => {
      const { items } = await client.list(kind, { namespace });
      const name = group === '' ? `${plural}.` : `${plural}.${group}`;
      return { plural: name, objects: items as readonly KubeObject[] };
    }),
  );
}
