/** The chaos kinds for tests. */

import type { Client } from '../../../../../src/client/types.ts';
import { declarationOf } from '../../../../../src/features/chaos/kinds/declarations.ts';
import {
  CHAOS_KINDS,
  type ChaosKind,
  INJECT_ANNOTATION,
} from '../../../../../src/features/chaos/kinds/kinds.ts';
import { PREINSTALLED_LABEL } from '../../../../../src/resources/apiextensions/preinstalled.ts';
import type { CustomResourceDefinition } from '../../../../../src/resources/generated/kinds.ts';

export const ALL_CHAOS_KINDS = Object.keys(CHAOS_KINDS) as ChaosKind[];

/** A definition as the leader installs it. */
export function preinstalled(kind: ChaosKind): CustomResourceDefinition {
  const { metadata, ...rest } = structuredClone(declarationOf(kind).definition());
  return { ...rest, metadata: { ...metadata, labels: { [PREINSTALLED_LABEL]: '1' } } };
}

/** Creates the definitions of some kinds; default: of all. */
export async function installChaosDefinitions(
  client: Client,
  kinds: readonly ChaosKind[] = ALL_CHAOS_KINDS,
): Promise<void> {
  for (const kind of kinds) await client.create('CustomResourceDefinition', preinstalled(kind));
}

/** Allows experiments on the pods of a namespace. */
export async function optIn(client: Client, name: string): Promise<void> {
  const body = { metadata: { annotations: { [INJECT_ANNOTATION]: 'enabled' } } };
  await client.patch('Namespace', { name }, { type: 'merge', body });
}
