/**
 * OpenAPI paths for the Chaos Mesh kinds that Skein refuses. If kubectl does not find the parameter
 * `fieldValidation` for a kind, it first lists the cluster's CustomResourceDefinitions. A user who
 * may not list them would get that error and never see Skein's refusal.
 */

import {
  CHAOS_MESH_GROUP,
  CHAOS_MESH_KINDS,
  CHAOS_MESH_VERSION,
  UNSUPPORTED_KINDS,
} from '../../resources/foreign/chaos-mesh.ts';
import type { Serving } from '../discovery/catalog.ts';
import type { Part } from './document-writer.ts';
import { memberText } from './members.ts';

const parameter = (name: string, place: 'path' | 'query') => ({
  name,
  in: place,
  required: place === 'path',
  schema: { type: 'string' },
});

/**
 * The parts to add to a version 3 document; none unless the document describes PodChaos. If one of
 * these kinds is served after all, its real paths come in a later part and replace these.
 */
export function unsupportedChaosParts(servings: readonly Serving[]): Part[] {
  if (!servings.some(({ kind }) => kind.custom?.definition === CHAOS_MESH_KINDS.PodChaos))
    return [];
  const [group, version] = [CHAOS_MESH_GROUP, CHAOS_MESH_VERSION];
  const paths = UNSUPPORTED_KINDS.filter(({ namespaced }) => namespaced).map(({ kind, plural }) => {
    const patch = {
      parameters: [parameter('fieldValidation', 'query')],
      responses: { 404: { description: `Skein does not support ${kind}.` } },
      'x-kubernetes-group-version-kind': { group, version, kind },
    };
    const item = { patch, parameters: [parameter('namespace', 'path'), parameter('name', 'path')] };
    const path = `/apis/${group}/${version}/namespaces/{namespace}/${plural}/{name}`;
    return [path, memberText(path, JSON.stringify(item))] as const;
  });
  return [{ paths: new Map(paths), definitions: new Map() }];
}
