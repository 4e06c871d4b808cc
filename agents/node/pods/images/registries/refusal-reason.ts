/** Asks a registry why it refuses an image, for a pull in which the runtime has dropped the reason. */

import { OutboundError } from '../../../../../src/lib/outbound/outbound-error.ts';
import { parseImageName } from '../../../../../src/resources/core/pod/image-name.ts';
import type { RegistryAuth } from '../../ports.ts';
import { EndpointClient, MANIFEST_TYPES } from './endpoint-client.ts';
import { endpointsOf } from './endpoints.ts';
import { parseRegistries } from './registries-file.ts';

export type RegistryAnswer = {
  /** The failure of the request for the manifest; absent if the manifest came. */
  readonly error?: OutboundError;
  /** True if the registry has answered with a server error, although it accepts the login. */
  readonly isLoggedIn?: boolean;
};

/** Asks for the image's manifest. Skein may have no way to a registry that the runtime reaches. */
export async function askRegistry(
  name: string,
  auth: RegistryAuth | undefined,
  signal: AbortSignal,
): Promise<RegistryAnswer> {
  const image = parseImageName(name);
  const [endpoint] = image ? endpointsOf(parseRegistries(''), image, []) : [];
  if (image === undefined || endpoint === undefined) return {};
  const client = new EndpointClient(endpoint, auth);
  try {
    const path = `manifests/${image.digest ?? image.tag}`;
    const answer = await client.request(path, { headers: { accept: MANIFEST_TYPES }, signal });
    if (answer.status < 300) return {};
    throw await client.errorOf(answer);
  } catch (error) {
    if (!(error instanceof OutboundError)) return {};
    const isServerError = error.hop === 'server' && (error.status ?? 0) >= 500;
    return { error, isLoggedIn: isServerError && (await client.isLoggedIn({ signal })) };
  } finally {
    client.close();
  }
}
