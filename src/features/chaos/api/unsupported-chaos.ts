/**
 * The paths of Chaos Mesh's kinds that Skein refuses. Unless kubectl finds `fieldValidation` for a
 * kind, it lists the cluster's definitions first, and a user who may not would never see the refusal.
 */

import type { Serving } from '../../../api/discovery/catalog.ts';
import type { Part } from '../../../api/openapi/document-writer.ts';
import { apiVersionOf, CHAOS_KINDS, UNSUPPORTED_KINDS } from '../kinds/kinds.ts';

const parameter = (name: string, place: 'path' | 'query') => ({
  name,
  in: place,
  required: place === 'path',
  schema: { type: 'string' },
});

/** For a document of version 3; none unless it has PodChaos. A later part replaces these paths. */
export function unsupportedChaosParts(servings: readonly Serving[]): Part[] {
  if (!servings.some(({ kind }) => kind.custom?.definition === CHAOS_KINDS.PodChaos)) return [];
  const [group, version] = apiVersionOf('PodChaos').split('/');
  const paths = UNSUPPORTED_KINDS.filter(({ namespaced }) => namespaced).map(({ kind, plural }) => {
    const patch = {
      parameters: [parameter('fieldValidation', 'query')],
      responses: { 404: { description: `Skein does not support ${kind}.` } },
      'x-kubernetes-group-version-kind': { group, version, kind },
    };
    const item = { patch, parameters: [parameter('namespace', 'path'), parameter('name', 'path')] };
    const path = `/apis/${group}/${version}/namespaces/{namespace}/${plural}/{name}`;
    return [path, Buffer.from(JSON.stringify(item))] as const;
  });
  return [{ paths: new Map(paths), definitions: new Map() }];
}
