/** Reads the scale subresource of a referenced workload or custom resource. */

import { kindNamed } from '../../../src/client/kind-named.ts';
import type { Client, KindName, ObjectKey } from '../../../src/client/types.ts';
import type { Scale } from '../../common/kinds.ts';

const WORKLOADS = ['Deployment', 'ReplicaSet', 'ReplicationController', 'StatefulSet'] as const;
const WORKLOAD_GROUPS: ReadonlySet<string> = new Set(['', 'apps', 'extensions']);

type Reference = { readonly apiVersion?: string | undefined; readonly kind: string };

export type ScaleTarget = { readonly kind: KindName; readonly key: ObjectKey };

/** The built-in kind with a scale that the reference names, if any. */
export function workloadKindOf(reference: Reference): (typeof WORKLOADS)[number] | undefined {
  const isBuiltIn = WORKLOAD_GROUPS.has(groupOf(reference));
  return isBuiltIn ? WORKLOADS.find((kind) => kind === reference.kind) : undefined;
}

/**
 * The custom kind that the reference names, which the client knows by its definition's name;
 * undefined without a definition. The caller watches CustomResourceDefinitions.
 */
export function customKindOf(client: Client, reference: Reference): KindName | undefined {
  const group = groupOf(reference);
  const definition = client
    .definitionOutlines()
    .list()
    .find(({ spec }) => spec.group === group && spec.names.kind === reference.kind);
  return definition && kindNamed(definition.metadata.name);
}

/** The API group of the reference; empty for the core group. */
export function groupOf({ apiVersion = '' }: Reference): string {
  return apiVersion.includes('/') ? apiVersion.slice(0, apiVersion.indexOf('/')) : '';
}

/** Rejects with NotFound if the target is missing, or has no scale. */
export async function readScale(client: Client, { kind, key }: ScaleTarget): Promise<Scale> {
  return (await client.get(kind, key, { subresource: 'scale' })) as unknown as Scale;
}
