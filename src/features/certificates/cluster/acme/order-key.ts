/**
 * The private key of an order in flight. It has a Secret of its own: the next leader needs it, and the
 * served Secret must keep the old key until the new certificate is there.
 */

import { createPrivateKey } from 'node:crypto';
import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import type { Client } from '../../../../client/types.ts';
import type { TlsCertificate } from '../../kinds/tls-certificate.ts';
import { encoded, newKeyPem, textOf } from '../common/tls-secret.ts';

/** The key as PEM; undefined if it is missing or damaged. */
export function orderKeyOf(client: Client, certificate: TlsCertificate): string | undefined {
  const keyPem = textOf(client.informer('Secret').get(secretOf(certificate)), 'tls.key');
  try {
    return createPrivateKey(keyPem).asymmetricKeyType === 'ec' ? keyPem : undefined;
  } catch {
    return undefined;
  }
}

/** Creates the key, unless it exists. */
export async function createOrderKey(client: Client, certificate: TlsCertificate): Promise<void> {
  if (orderKeyOf(client, certificate) !== undefined) return;
  await deleteOrderKey(client, certificate);
  const {
    apiVersion = '',
    kind = '',
    metadata: { name, uid = '' },
  } = certificate;
  const metadata = { ...secretOf(certificate), ownerReferences: [{ apiVersion, kind, name, uid }] };
  await client.create('Secret', { metadata, data: encoded({ 'tls.key': newKeyPem() }) });
}

/** Deletes the key, if it exists. */
export async function deleteOrderKey(client: Client, certificate: TlsCertificate): Promise<void> {
  const secret = client.informer('Secret').get(secretOf(certificate));
  if (secret) await deleteIfPresent(client, 'Secret', secret);
}

const secretOf = ({ metadata: { namespace = '', uid } }: TlsCertificate) => ({
  namespace,
  name: `skein-order-${uid}`,
});
