/**
 * Installs CustomResourceDefinitions unless users have their own. The label of a definition holds
 * its state; ../gateway-definitions/README.md has the table.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, InformerEvent, KindName } from '../../../src/client/types.ts';
import { PREINSTALLED_LABEL } from '../../../src/resources/apiextensions/preinstalled.ts';
import type { KindLoaders } from '../../../src/resources/declared/kind.ts';
import type { CustomResourceDefinition } from '../../common/kinds.ts';
import { createUnlessPresent } from '../../common/writes.ts';
import type { ControllerContext } from './controller.ts';

export type PreinstallOptions = {
  /** False while a member may run a release that cannot serve the definitions. Default: true. */
  readonly mayInstall?: () => boolean;
};

/** Definitions that are installed together. */
export type Bundle = PreinstallOptions & {
  /** The name of the controller that installs the bundle. */
  readonly name: string;
  /**
   * Increases with each change of the definitions. An installed definition is replaced only if its
   * revision is lower.
   */
  readonly revision: number;
  /** Loaders of the definitions. A definition is loaded only when it has to be written. */
  readonly kinds: KindLoaders;
  /**
   * An extra object to install. `ensure` is called after each change of that object or of any
   * CustomResourceDefinition. Default: none.
   */
  readonly object?: { readonly kind: KindName; readonly name: string; ensure(): Promise<void> };
};

const KIND = 'CustomResourceDefinition';
/**
 * Suffix of the revision in the label, until the controller has given up its ownership of the
 * definition's fields (see `withoutOwnership`).
 */
const OWNED = '-owned';
/** How often `mayInstall` is polled: no event announces a change of the feature level. */
const LEVEL_RECHECK_MS = 5_000;
/**
 * The delay before a deleted object is restored. `kubectl delete` hangs if it never sees the object
 * absent, and a user may want to create their own in its place.
 */
const RESTORE_DELAY_MS = 5_000;

/** Keeps the bundle installed until the context's signal fires. */
export async function preinstall(context: ControllerContext, bundle: Bundle): Promise<void> {
  const { client, clock } = context;
  const { mayInstall = () => true, object } = bundle;
  const kinds = new Map(Object.entries(bundle.kinds));
  const outlines = client.definitionOutlines();
  const objects = object && client.informer(object.kind);
  const restoreAtMs = new Map<string, number>();
  // The keys are the names of the definitions, and that of the object.
  const reconciler = runReconciler({
    ...context,
    name: bundle.name,
    concurrency: 1,
    watches: [],
    reconcile: async (key, signal) => {
      if (!mayInstall()) return { kind: 'again', afterMs: LEVEL_RECHECK_MS };
      for (const informer of [outlines, objects]) await informer?.whenSynced(signal);
      const afterMs = (restoreAtMs.get(key) ?? 0) - clock.monotonicMs();
      if (afterMs > 0) return { kind: 'again', afterMs };
      const load = kinds.get(key);
      await (load ? ensureDefinition(client, bundle, [key, load]) : object?.ensure());
      return { kind: 'done' };
    },
  });
  const onEvent = ({ type, key: { name } }: InformerEvent<unknown>) => {
    if (type === 'deleted') restoreAtMs.set(name, clock.monotonicMs() + RESTORE_DELAY_MS);
    reconciler.add(name);
  };
  const stopObjects = objects?.subscribe((event) => {
    if (event.key.name === object?.name) onEvent(event);
  });
  const stopOutlines = outlines.subscribe((event) => {
    if (kinds.has(event.key.name)) onEvent(event);
    if (object !== undefined) reconciler.add(object.name);
  });
  for (const name of kinds.keys()) reconciler.add(name);
  await reconciler.stopped.finally(stopObjects).finally(stopOutlines);
}

/**
 * The apiVersion in which to write a custom kind: the storage version of its definition. A user's
 * definition may have a different storage version than Skein's.
 */
export function storedApiVersion(client: Client, kind: KindName): string {
  const spec = client.definitionOutlines().get({ name: kind })?.spec;
  return `${spec?.group}/${spec?.versions.find(({ storage }) => storage)?.name}`;
}

/** Makes at most one write. The event of that write queues the key again for the next step. */
async function ensureDefinition(
  client: Client,
  bundle: Bundle,
  [name, loadKind]: readonly [string, KindLoaders[string]],
): Promise<void> {
  const load = async () => labelled((await loadKind()).definition(), bundle.revision);
  const outline = client.definitionOutlines().get({ name });
  if (outline === undefined) return createUnlessPresent(client, KIND, await load());
  const { labels, deletionTimestamp, resourceVersion } = outline.metadata;
  const label = labels?.[PREINSTALLED_LABEL];
  if (label === undefined || deletionTimestamp !== undefined) return;
  const revision = Number.parseInt(label, 10);
  if (revision < bundle.revision) {
    const { metadata, spec } = await load();
    const body = { metadata: { ...metadata, resourceVersion }, spec };
    await client.patch(KIND, { name }, { type: 'merge', body });
  } else if (label.endsWith(OWNED)) {
    const metadata = { resourceVersion, ...withoutOwnership(`skein-${bundle.name}`, revision) };
    await client.patch(KIND, { name }, { type: 'merge', body: { metadata } });
  }
}

function labelled(
  definition: CustomResourceDefinition,
  revision: number,
): CustomResourceDefinition {
  const labels = { ...definition.metadata.labels, [PREINSTALLED_LABEL]: `${revision}${OWNED}` };
  return { ...definition, metadata: { ...definition.metadata, labels } };
}

/**
 * Metadata whose managedFields claim only the label, so that nobody's server-side apply conflicts.
 * One entry must stay: with empty managedFields, the first apply ascribes all fields to
 * `before-first-apply`.
 */
function withoutOwnership(manager: string, revision: number) {
  const entry = {
    manager,
    operation: 'Update',
    apiVersion: 'apiextensions.k8s.io/v1',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:metadata': { 'f:labels': { [`f:${PREINSTALLED_LABEL}`]: {} } } },
  };
  return { labels: { [PREINSTALLED_LABEL]: String(revision) }, managedFields: [entry] };
}
