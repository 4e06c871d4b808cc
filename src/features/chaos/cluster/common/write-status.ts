/** Writes the status of a chaos object. Most of Chaos Mesh's kinds have no status subresource. */

import { sameStatus } from '../../../../../agents/common/writes.ts';
import type { Client, KindMap, KindName } from '../../../../client/types.ts';
import type { KubeObject } from '../../../../resources/types.ts';

/**
 * Replaces the status, unless it is the same. `definition` is the name by which the client knows
 * the kind. Rejects with a conflict if `object` is not the present version.
 */
export async function writeStatus(
  client: Client,
  definition: string,
  object: Pick<KubeObject, 'metadata'> & { readonly status?: unknown },
  status: object,
): Promise<void> {
  if (sameStatus(object.status, status)) return;
  const versions = client.definitionOutlines().get({ name: definition })?.spec.versions ?? [];
  const hasSubresource = versions.some(({ subresources }) => subresources?.status !== undefined);
  const changed: unknown = { ...object, status };
  const verb = hasSubresource ? 'updateStatus' : 'update';
  await client[verb](definition as KindName, changed as KindMap[KindName]);
}
