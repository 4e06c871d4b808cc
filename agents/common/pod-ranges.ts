/** The ranges of pod IPs as controllers and node agents see them: through an informer. */

import type { Client } from '../../src/client/types.ts';
import { type PodRange, podCidrsOf } from '../../src/resources/networking/pod-range.ts';

type Informers = Pick<Client, 'informer'>;

/** The name of the definition, by which the client knows the kind. */
export const POD_RANGE_KIND = 'podranges.skein.io';

/** All PodRanges; none while the kind is not defined. */
export function listPodRanges(client: Informers): readonly PodRange[] {
  return client.informer(POD_RANGE_KIND).list();
}

/** All ranges of pod IPs: `clusterCidrs`, then the added ones of their families. */
export function currentPodCidrs(client: Informers, clusterCidrs: readonly string[]): string[] {
  return podCidrsOf(clusterCidrs, listPodRanges(client));
}

/** Calls `changed` after each change of a PodRange. Returns the function that stops it. */
export function followPodRanges(client: Informers, changed: () => void): () => void {
  return client.informer(POD_RANGE_KIND).subscribe(changed, undefined, { changesOnly: true });
}
