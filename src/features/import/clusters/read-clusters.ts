/** Lists every object of the old cluster, and the same resources in Skein. */

import { skeinVersionOf } from '../../../api/discovery/version.ts';
import { ApiError, isForbidden } from '../../../client/errors.ts';
import type { Saved } from '../../../extension/portable.ts';
import { appendTo } from '../../../lib/append-to.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { CustomResourceDefinition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { Cluster } from './cluster.ts';
import { type Inventory, inventoryOf, type Unread } from './inventory.ts';
import { DEFINITIONS, groupOf, listPath, versionPath } from './resources.ts';

export type Both<T> = { readonly source: T; readonly target: T };

type Version = { readonly groupVersion: string };
type Group = { readonly versions: readonly Version[]; readonly preferredVersion?: Version };
type Resource = { readonly name: string; readonly verbs?: readonly string[] };

/** What has been read from one cluster so far. */
type Reader = {
  readonly cluster: Cluster;
  readonly id: string;
  readonly versions: Map<string, string[]>;
  readonly objects: Saved[];
  readonly unread: Unread[];
};

/** Events are many, and never copied. */
const EVENTS = /^events(\.events\.k8s\.io)?$/;
/** Until Kubernetes 1.22, objects of these groups were also served under the group `extensions`. */
const SUCCESSORS = ['apps', 'networking.k8s.io', 'policy'];

/** Rejects like `identify`. */
export async function readClusters(clusters: Both<Cluster>): Promise<Both<Inventory>> {
  const ids = await identify(clusters);
  const source = readerOf(clusters.source, ids.source);
  const target = readerOf(clusters.target, ids.target);
  await Promise.all([discover(source), discover(target)]);
  const read = async (resource: string, stored?: string) => {
    const offered = source.versions.get(resource) ?? [];
    const served = target.versions.get(resource) ?? [];
    const ranked = offered.toSorted((a, b) => Number(b === stored) - Number(a === stored));
    const common = ranked.find((version) => served.includes(version));
    await Promise.all([
      list(source, resource, common ?? ranked[0]),
      list(target, resource, common ?? served[0]),
    ]);
  };
  await read(DEFINITIONS);
  const stored = new Map(source.objects.map(({ object }) => storedVersionOf(object)));
  for (const resource of source.versions.keys()) {
    if (resource === DEFINITIONS || EVENTS.test(resource) || isAlias(resource, source)) continue;
    await read(resource, stored.get(resource));
  }
  return { source: inventoryOf(source), target: inventoryOf(target) };
}

/**
 * Returns the clusters' ids. Rejects with config-invalid if the target is not Skein, or if source
 * and target are the same cluster.
 */
export async function identify(clusters: Both<Cluster>): Promise<Both<string>> {
  const [source, target] = await Promise.all([idOf(clusters.source), idOf(clusters.target)]);
  const remedy = 'name the old one with --kubeconfig, and Skein with --to-kubeconfig';
  if (source === target)
    throw new SkeinError('config-invalid', `the source is the target cluster itself; ${remedy}`);
  const { gitVersion = '' } = await get<{ gitVersion?: string }>(clusters.target, '/version');
  if (skeinVersionOf(gitVersion) === undefined) {
    const problem = `the target is not Skein, but Kubernetes ${JSON.stringify(gitVersion)}`;
    throw new SkeinError('config-invalid', `${problem}; ${remedy}`);
  }
  return { source, target };
}

async function idOf(cluster: Cluster): Promise<string> {
  const { metadata } = await get<KubeObject>(cluster, '/api/v1/namespaces/kube-system').catch(
    (cause: unknown) => {
      if (!(cause instanceof ApiError)) throw cause;
      const remedy = 'its kubeconfig needs a user who may read everything';
      const text = `${cluster.title} refuses: ${cause.message}; ${remedy}`;
      throw new SkeinError('config-invalid', text, { cause });
    },
  );
  return metadata.uid ?? '';
}

function readerOf(cluster: Cluster, id: string): Reader {
  return { cluster, id, versions: new Map(), objects: [], unread: [] };
}

async function discover(reader: Reader): Promise<void> {
  const { groups } = await get<{ groups: readonly Group[] }>(reader.cluster, '/apis');
  const named = groups.flatMap(({ preferredVersion, versions }) =>
    [preferredVersion ?? [], versions].flat().map(({ groupVersion }) => groupVersion),
  );
  for (const version of new Set(['v1', ...named])) {
    const group = version.split('/').slice(0, -1);
    await orUnread(reader, version, async () => {
      const path = versionPath(version);
      const { resources } = await get<{ resources?: readonly Resource[] }>(reader.cluster, path);
      for (const { name, verbs = [] } of resources ?? []) {
        if (name.includes('/') || !verbs.includes('list') || !verbs.includes('create')) continue;
        appendTo(reader.versions, [name, ...group].join('.'), version);
      }
    });
  }
}

async function list(reader: Reader, resource: string, version: string | undefined): Promise<void> {
  if (version === undefined) return;
  await orUnread(reader, resource, async () => {
    for (const object of await reader.cluster.list(listPath(version, resource)))
      reader.objects.push({ resource, object });
  });
}

async function orUnread(reader: Reader, resource: string, read: () => Promise<void>) {
  try {
    await read();
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const reason = isForbidden(error) ? 'the user may not list them' : error.message;
    reader.unread.push({ resource, reason });
  }
}

/**
 * The storage version of a CustomResourceDefinition. Using that version needs no conversion
 * webhook, which matters because the webhook does not run in Skein yet.
 */
function storedVersionOf(object: KubeObject): [resource: string, apiVersion: string] {
  const { metadata, spec } = object as CustomResourceDefinition;
  return [metadata.name, `${spec.group}/${spec.versions?.find(({ storage }) => storage)?.name}`];
}

function isAlias(resource: string, { versions }: Reader): boolean {
  const successors = SUCCESSORS.map((group) => resource.replace(/extensions$/, group));
  return groupOf(resource) === 'extensions' && successors.some((one) => versions.has(one));
}

async function get<T>(cluster: Cluster, path: string): Promise<T> {
  return (await cluster.send<T>({ method: 'GET', path })).body;
}
