/** Reads aggregated discovery (apidiscovery.k8s.io/v2), the answer of /api and of /apis. */

import type { Kind } from './types.ts';

type Resource = {
  readonly resource: string;
  readonly responseKind?: { readonly kind?: string };
  readonly scope: string;
  readonly verbs?: readonly string[];
  readonly shortNames?: readonly string[];
  readonly subresources?: readonly { readonly subresource: string }[];
};

type Group = {
  readonly metadata?: { readonly name?: string };
  /** Ordered by priority, the highest first. */
  readonly versions?: readonly { readonly version: string; readonly resources?: Resource[] }[];
};

export type DiscoveryDocument = { readonly items?: readonly Group[] };

/** Every kind of the document, in each version that serves it. */
export function kindsOf(document: DiscoveryDocument): Kind[] {
  return (document.items ?? []).flatMap(kindsOfGroup);
}

function kindsOfGroup({ metadata, versions = [] }: Group): Kind[] {
  const group = metadata?.name ?? '';
  const found: Kind[] = [];
  for (const { version, resources = [] } of versions) {
    for (const { resource, responseKind, scope, ...rest } of resources) {
      if (!responseKind?.kind) continue;
      found.push({
        apiVersion: group === '' ? version : `${group}/${version}`,
        kind: responseKind.kind,
        group,
        version,
        plural: resource,
        namespaced: scope === 'Namespaced',
        verbs: rest.verbs ?? [],
        subresources: (rest.subresources ?? []).map(({ subresource }) => subresource),
        shortNames: rest.shortNames ?? [],
        preferred: !found.some(({ plural }) => plural === resource),
      });
    }
  }
  return found;
}
