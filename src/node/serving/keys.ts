/** Keeps this node's certificates in line with the cluster's keys, and takes part in rotations. */

import type { Client } from '../../client/types.ts';
import { exchangeKeyOfPeer } from '../../mesh/identity-keys.ts';
import { KeyRotation } from '../../rotation/key-rotation.ts';
import type { SecretsAtRest } from '../../rotation/secrets-at-rest.ts';
import type { NodeContext } from '../context.ts';
import type { NodeApi } from './api-server.ts';
import { keepCertificatesFresh } from './cluster-names.ts';

type Parts = { readonly api: NodeApi; readonly client: Client; readonly secrets: SecretsAtRest };

/** Resolves once admin.kubeconfig is written. */
export async function keepKeys(
  { core, config, shared, stops }: NodeContext,
  { api, client, secrets }: Parts,
): Promise<KeyRotation> {
  const certificates = await keepCertificatesFresh({ ...shared, core, api, client }, config);
  stops.add('certificate renewal', () => certificates.stop());
  const { store, keyring, mesh, inbox, consensus } = core;
  const rotation = new KeyRotation({
    ...shared,
    store,
    keyring,
    mesh,
    inbox,
    consensus,
    encryption: core.state.encryption,
    publicKeyOf: exchangeKeyOfPeer,
    issuedAt: certificates.issuedAt,
    isPurged: () => secrets.isPurged(),
  });
  stops.add('key rotation', () => rotation.stop());
  return rotation;
}
