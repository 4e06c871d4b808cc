/** Loads the definitions of kinds, for the manual and for tests. */

import { kindsOf } from '../../src/extension/load.ts';
import { FEATURES } from '../../src/features/index.ts';
import type { KindLoaders } from '../../src/resources/declared/kind.ts';
import type { CustomResourceDefinition } from '../../src/resources/generated/kinds.ts';

/** Returns the CustomResourceDefinitions, keyed by kind. */
export async function definitionsOf(
  kinds: KindLoaders,
): Promise<Record<string, CustomResourceDefinition>> {
  const all = await Promise.all(
    Object.values(kinds).map(async (load) => (await load()).definition()),
  );
  return Object.fromEntries(all.map((definition) => [definition.spec.names.kind, definition]));
}

/** The definitions of the kinds that Skein's features add to the group `skein.io`. */
export const DEFINITIONS = await definitionsOf(kindsOf(FEATURES));
