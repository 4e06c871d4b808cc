/** Tells features how a program on a replica's machine reaches the replica's API. */

import { kubeconfigText } from '../../api/auth/kubeconfig.ts';
import { trustBundle } from '../../encryption/key-set.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import type { ReplicaHost } from '../../extension/host.ts';
import { apiEndpoint } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';

/** The `api` of a replica's host. */
export function apiAccess(config: NodeConfig, keyring: Keyring): ReplicaHost['api'] {
  const url = `https://${apiEndpoint(config)}`;
  const authorityPem = () => trustBundle(keyring.keys);
  return {
    url,
    authorityPem,
    kubeconfig: (token) =>
      kubeconfigText({ server: url, authorityPem: authorityPem(), credentials: { token } }),
  };
}
