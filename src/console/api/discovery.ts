/** The kinds that the cluster serves, and the paths of their objects. */

import { computed, signal } from '@preact/signals';
import type { WITH_REMOVED_VERSIONS } from '../../contracts/discovery.ts';
import { type DiscoveryDocument, kindsOf } from './discovery-document.ts';
import { ApiError } from './errors.ts';
import { pathOf } from './refs.ts';
import { request } from './request.ts';
import type { Kind, KindRef, ObjectRef } from './types.ts';

const AGGREGATED = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const PROFILE: typeof WITH_REMOVED_VERSIONS = 'profile=removed-versions';

/** Empty until discovery has been read. */
export const kinds = signal<readonly Kind[]>([]);

const byName = computed(
  () => new Map(kinds.value.map((kind) => [`${kind.apiVersion} ${kind.kind}`, kind])),
);

/** Reads discovery again; `kinds` changes only if the answer did. */
export async function loadKinds(signal?: AbortSignal): Promise<void> {
  const documents = await Promise.all(
    ['/api', '/apis'].map((path) =>
      request<DiscoveryDocument>(path, {
        accept: `${AGGREGATED};${PROFILE}`,
        signal,
      }),
    ),
  );
  const loaded = documents.flatMap(kindsOf);
  if (JSON.stringify(loaded) !== JSON.stringify(kinds.peek())) kinds.value = loaded;
}

/** Undefined if the cluster does not serve the kind in that version. */
export function kindOf({ apiVersion, kind }: KindRef): Kind | undefined {
  return byName.value.get(`${apiVersion} ${kind}`);
}

/** The path of a kind's objects in one namespace or in all. Throws a 404 for an unknown kind. */
export function collectionPath(ref: KindRef, namespace?: string): string {
  const kind = kindOf(ref);
  if (kind !== undefined) return pathOf(kind, namespace);
  const message = `The cluster has no kind ${ref.kind} in ${ref.apiVersion}.`;
  throw new ApiError({ code: 404, reason: 'NotFound', message });
}

/** The path of an object or of its subresource. Throws a 404 for an unknown kind. */
export function objectPath(ref: ObjectRef, subresource?: string): string {
  const path = `${collectionPath(ref, ref.namespace)}/${encodeURIComponent(ref.name)}`;
  return subresource === undefined ? path : `${path}/${subresource}`;
}
