/** Reads from the Manifests which objects belong to the files of the manifests folder. */

import type { Client, Informer } from '../../../src/client/types.ts';
import type { Manifest } from '../../../src/resources/manifest.ts';

/** The name of the definition, by which the client knows the kind. */
export const MANIFEST_KIND = 'manifests.skein.io';

/** The informer of Manifests; empty while the kind is not defined. */
export const manifestsOf = (client: Client): Informer<Manifest> => client.informer(MANIFEST_KIND);

/** True if the file is being applied, and has the object with this key. */
export function claims({ status }: Manifest, key: string): boolean {
  return status.node !== '' && status.objects.includes(key);
}
