/** The pool `default`, as `--load-balancer-addresses` gives it. */

import { readFile } from 'node:fs/promises';
import { parse } from 'yaml';
import { isAlreadyExists } from '../../src/client/errors.ts';
import type { Client, KindMap, KindName } from '../../src/client/types.ts';
import { POOL_KIND } from './address-pools.ts';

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
  const create = async <K extends KindName>(kind: K, object: KindMap[K]): Promise<void> => {
    await client.create(kind, object).catch((error: unknown) => {
      if (!isAlreadyExists(error)) throw error;
    });
  };
  const metadata = { name: 'default' };
  const spec = { addresses };
  await create('CustomResourceDefinition', parse(await readFile(POOL_DEFINITION, 'utf8')));
  await create(POOL_KIND, { apiVersion: 'skein.io/v1', kind: 'AddressPool', metadata, spec });
  await client.patch(POOL_KIND, metadata, { type: 'merge', body: { spec } });
}
