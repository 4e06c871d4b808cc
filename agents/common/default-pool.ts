/** The pool `default`, as `--load-balancer-addresses` gives it. */

import { readFile } from 'node:fs/promises';
import { parse } from 'yaml';
import type { Client } from '../../src/client/types.ts';
import { POOL_KIND } from './address-pools.ts';
import { createUnlessPresent } from './writes.ts';

/** The CustomResourceDefinition of AddressPool. Users apply it by this path, so it must not move. */
export const POOL_DEFINITION = new URL(
  '../cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
);

/** Defines AddressPool and sets the pool's addresses; its other fields stay. Safe to repeat. */
export async function writeDefaultPool(
  client: Client,
  addresses: readonly string[],
): Promise<void> {
  const metadata = { name: 'default' };
  const spec = { addresses };
  const definition = parse(await readFile(POOL_DEFINITION, 'utf8'));
  const pool = { apiVersion: 'skein.io/v1', kind: 'AddressPool', metadata, spec };
  await createUnlessPresent(client, 'CustomResourceDefinition', definition);
  await createUnlessPresent(client, POOL_KIND, pool);
  await client.patch(POOL_KIND, metadata, { type: 'merge', body: { spec } });
}
