/** Creates the objects of a Restore, and finds the saved data of its claims. Safe to repeat. */

import { getIfPresent, ifFound } from '../../../../../agents/common/writes.ts';
import { ApiError, isAlreadyExists, isTransient } from '../../../../client/errors.ts';
import { kindNamed } from '../../../../client/kind-named.ts';
import type { Client, KindMap, KindName } from '../../../../client/types.ts';
import { CLAIMS, rankOf, type Saved, whyLeft } from '../../../../extension/portable.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { storageClassOf } from '../../../../resources/core/volumes/storage.ts';
import {
  ACCOUNTS_NAMESPACE,
  UNMANAGED_ANNOTATION,
} from '../../../../resources/foreign/helm-releases.ts';
import { allKinds } from '../../../../resources/registry.ts';
import {
  awaitedRestore,
  RESTORED_BY,
  RESTORING,
} from '../../../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { Restore } from '../../kinds/restore.ts';
import type { TaskResult } from '../../protocol/restore-orders.ts';
import type { RunIndex } from '../../restic/layout.ts';
import { copiesOf } from './decide-objects.ts';

export type ObjectsTask = {
  readonly client: Client;
  readonly restore: Restore;
  readonly index: RunIndex;
  /** Reads a Namespace and all its objects from the run's saved state. */
  readonly read: (namespace: string) => Promise<readonly Saved[]>;
  readonly signal: AbortSignal;
};

/** An object from the backup, and the live object that was created or found for it. */
type Placed = { readonly saved: Saved; readonly live: KubeObject };

type PlannedVolume = NonNullable<TaskResult['volumes']>[number];

const REFUSALS_MAX = 20;
const REFUSAL_CHARACTERS_MAX = 500;
const OTHER_RUN = 'name another of the runs that skein restore --list shows';
const PAUSE = `pause what would start pods on empty claims (a manifest file with a .skip file, a HelmChart with the annotation ${UNMANAGED_ANNOTATION}, a GitRepository with spec.suspend, Bundles with an absent account in spec.serviceAccount of the Hub)`;

/** Rejects with config-invalid if the run lacks what is asked for, or its name is taken. */
export async function restoreObjects(task: ObjectsTask): Promise<TaskResult> {
  const { restore, signal } = task;
  if (restore.spec.site) return planSite(task);
  const placed: Placed[] = [];
  const refusals: string[] = [];
  for (const saved of await select(task)) {
    signal.throwIfAborted();
    try {
      placed.push({ saved, live: await place(task, saved) });
    } catch (error) {
      if (!(error instanceof ApiError) || isTransient(error)) throw error;
      const refusal = `${saved.resource}/${saved.object.metadata.name}: ${error.message}`;
      // Stop if a claim or the namespace is refused. A StatefulSet that is restored without its
      // claim would create an empty one.
      if ([CLAIMS, 'namespaces'].includes(saved.resource)) throw refused(refusal);
      refusals.push(refusal.slice(0, REFUSAL_CHARACTERS_MAX));
    }
  }
  const created = placed.filter(({ live }) => isOwn(restore, live));
  const uids = new Map(
    placed.map(({ saved, live }) => [saved.object.metadata.uid, live.metadata.uid]),
  );
  for (const one of created) await restoreMetadata(task, one, uids);
  return {
    objects: {
      created: created.length,
      kept: placed.length - created.length,
      refused: refusals.length,
      refusals: refusals.slice(0, REFUSALS_MAX),
    },
    volumes: placed
      .filter(({ saved }) => saved.resource === CLAIMS)
      .flatMap(({ saved, live }) =>
        hadData(task, saved.object) ? volumeOf(task, saved.object, live) : [],
      ),
  };
}

/**
 * Lists the volumes and images of a site restore. `skein restore` has already written the objects.
 */
async function planSite(task: ObjectsTask): Promise<TaskResult> {
  const { items } = await task.client.list('PersistentVolumeClaim');
  const blocked = items.filter((claim) => awaitedRestore(claim) === task.restore.metadata.name);
  return {
    volumes: blocked.map((claim) => volumeOf(task, claim, claim)),
    images: task.index.images.map(({ snapshot, bytes, names }) => ({ snapshot, bytes, names })),
  };
}

/** The objects to restore, in order. Checks what it can before it downloads the state. */
async function select(task: ObjectsTask): Promise<readonly Saved[]> {
  const { client, restore, index, read } = task;
  const { namespace = '', claim, newName } = restore.spec;
  const lacks = (what: string) => refused(`run ${index.run} has no ${what}; ${OTHER_RUN}`);
  if (claim === undefined) {
    refuseTaken(restore, await getIfPresent(client, 'Namespace', { name: newName ?? namespace }));
    const isCopy = (newName ?? namespace) !== namespace;
    const all = (await read(namespace)).filter(
      (saved) => !whyLeft(saved) && !(isCopy && managesRelease(saved.resource, saved.object)),
    );
    if (all.length === 0) throw lacks(`namespace ${namespace}`);
    return all.sort((a, b) => rankOf(a) - rankOf(b));
  }
  if (!partOf(index, { namespace, name: claim }))
    throw lacks(`data of claim ${namespace}/${claim}`);
  const key = { namespace, name: newName ?? claim };
  refuseTaken(restore, await getIfPresent(client, 'PersistentVolumeClaim', key));
  const saved = (await read(namespace)).find(
    ({ resource, object }) => resource === CLAIMS && object.metadata.name === claim,
  );
  if (saved === undefined) throw lacks(`claim ${namespace}/${claim}`);
  return [saved];
}

/**
 * Throws if `live` has the name to restore to, and may not be reused. A claim that still waits for
 * a Restore may be reused, because no pod has ever mounted it.
 */
function refuseTaken(restore: Restore, live: KubeObject | undefined): void {
  if (live === undefined) return;
  const { name, deletionTimestamp } = live.metadata;
  const isFree = isOwn(restore, live) || awaitedRestore(live) || restore.spec.keepExisting;
  if (isFree && !deletionTimestamp) return;
  const state = deletionTimestamp ? 'is being deleted' : 'exists, and is not overwritten';
  throw refused(`${live.kind} ${name} ${state}; ${remedyForTaken(restore, live)}`);
}

/**
 * The advice for a name that is taken. For a claim it suggests `skein volume undelete`, which
 * reserves the volume first: a controller that recreates the claim then gets no empty volume.
 */
function remedyForTaken({ spec }: Restore, { metadata }: KubeObject): string {
  const { namespace, name, deletionTimestamp } = metadata;
  const remove = deletionTimestamp ? 'wait until it is gone' : 'delete it';
  if (spec.claim === undefined) {
    const orAdd = deletionTimestamp ? '' : ', or add only what it lacks (--keep-existing)';
    return `restore under another name (--as)${orAdd}. Or ${PAUSE}, and ${remove}`;
  }
  const copy = `${name}-restored`;
  return `to set it back, restore with "--as ${copy}", then run "kubectl delete -n ${namespace} pvc/${copy}" and "skein volume undelete ${namespace}/${copy} --to ${namespace}/${name} --replace". That needs room for both, and a class with reclaimPolicy Delete that keeps deleted volumes, as by default. Otherwise ${PAUSE}, stop its pods, and ${remove}`;
}

/** Returns the live object for `saved`, and creates it if it does not exist. */
async function place(task: ObjectsTask, saved: Saved): Promise<KubeObject> {
  const { client, restore } = task;
  const kind = kindOf(saved);
  const copies = copiesOf(saved, restore);
  const [{ metadata, ...content }] = copies;
  const isClaim = saved.resource === CLAIMS;
  if (isClaim && !hadData(task, saved.object)) delete metadata.annotations?.[RESTORING];
  const live = (await getIfPresent(client, kind, metadata)) ?? (await create(client, kind, copies));
  if (isClaim) refuseTaken(restore, live);
  if (isOwn(restore, live)) return live;
  const patch = (body: object) => client.patch(kind, metadata, { type: 'merge', body });
  if (isClaim && awaitedRestore(live) && partOf(task.index, saved.object.metadata)) {
    if (restore.spec.storageClasses && classOf(live) !== classOf(copies[0])) {
      throw refused(
        `claim ${metadata.name} cannot change its class; stop its workload, and delete it`,
      );
    }
    const annotations = { [RESTORING]: restore.metadata.name, [RESTORED_BY]: restore.metadata.uid };
    return patch({ metadata: { resourceVersion: live.metadata.resourceVersion, annotations } });
  }
  if (kind !== 'ServiceAccount' || metadata.name !== 'default') return live;
  // A new namespace gets its default ServiceAccount at once, but without the saved
  // imagePullSecrets. So patch the account if this Restore created the namespace.
  const home = await client.get('Namespace', { name: metadata.namespace ?? '' });
  return isOwn(restore, home) ? patch({ ...content, metadata }) : live;
}

async function create(
  client: Client,
  kind: KindName,
  [copy, fallback]: ReturnType<typeof copiesOf>,
): Promise<KubeObject> {
  try {
    return await client.create(kind, copy as KindMap[KindName]);
  } catch (error) {
    if (isAlreadyExists(error)) return client.get(kind, copy.metadata);
    if (fallback === undefined || isTransient(error)) throw error;
    return create(client, kind, [fallback]);
  }
}

/**
 * Points the object's ownerReferences to the uids of the restored owners. Also restores
 * `managedFields`, without which a later server-side apply would conflict.
 */
async function restoreMetadata(
  { client }: ObjectsTask,
  { saved, live }: Placed,
  uids: ReadonlyMap<string | undefined, string | undefined>,
): Promise<void> {
  const { ownerReferences: former = [], managedFields } = saved.object.metadata;
  const owners = former.flatMap((one) =>
    uids.has(one.uid) ? { ...one, uid: uids.get(one.uid) } : [],
  );
  const metadata = { managedFields, ...(owners.length > 0 && { ownerReferences: owners }) };
  await ifFound(client.patch(kindOf(saved), live.metadata, { type: 'merge', body: { metadata } }));
}

function volumeOf(task: ObjectsTask, saved: KubeObject, live: KubeObject): PlannedVolume {
  const key = { namespace: live.metadata.namespace ?? '', claim: live.metadata.name };
  if (awaitedRestore(live) !== task.restore.metadata.name) {
    return { ...key, state: 'Skipped', message: 'the claim exists, and keeps its data' };
  }
  const found = partOf(task.index, saved.metadata);
  if (found === undefined) return { ...key, state: 'Missing' };
  const { namespace: _namespace, claim: _claim, format: _format, ...part } = found;
  return { ...key, state: 'Pending', part };
}

/** False for a claim that had no volume yet. */
function hadData({ index }: ObjectsTask, claim: KubeObject): boolean {
  const { metadata, spec } = claim as KindMap['PersistentVolumeClaim'];
  return Boolean(spec.volumeName || awaitedRestore(claim) || partOf(index, metadata));
}

const partOf = ({ volumes }: RunIndex, { namespace, name }: KubeObject['metadata']) =>
  volumes.find((one) => one.namespace === namespace && one.claim === name);

const classOf = (claim: KubeObject) => storageClassOf(claim as KindMap['PersistentVolumeClaim']);

const isOwn = (restore: Restore, { metadata }: KubeObject): boolean =>
  metadata.annotations?.[RESTORED_BY] === restore.metadata.uid;

/** The client knows custom resources by the names of their definitions. */
function kindOf({ resource }: Saved): KindName {
  const builtIn = allKinds.find(
    ({ plural, group }) => resource === (group ? `${plural}.${group}` : plural),
  );
  return kindNamed(builtIn?.kind ?? resource);
}

const refused = (text: string): SkeinError => new SkeinError('config-invalid', text);

/**
 * True for the objects that manage a release: a HelmChart, its HelmChartConfig, its RoleBinding,
 * and helm's release records. `resource` is `<plural>.<group>`. They must not be restored into a
 * copy of their namespace: there they would still name the original's objects, and helm would
 * delete those.
 */
function managesRelease(resource: string, { metadata: { name } }: KubeObject): boolean {
  if (['secrets', 'configmaps'].includes(resource)) return name.startsWith('sh.helm.release.v1.');
  if (resource.startsWith('rolebindings.')) return name.startsWith(`${ACCOUNTS_NAMESPACE}:`);
  return /^helmchart(config)?s\.helm\.cattle\.io$/.test(resource);
}
