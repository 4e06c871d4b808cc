/** The kind ReplicatedVolume for tests. */

import type { Client } from '../../../../src/client/types.ts';
import { REPLICATED_VOLUME_KIND } from '../../../../src/resources/storage/replicated/definition.ts';

/** Creates the definition. */
export async function installVolumeDefinition(client: Client): Promise<void> {
  await client.create('CustomResourceDefinition', REPLICATED_VOLUME_KIND.definition());
}
