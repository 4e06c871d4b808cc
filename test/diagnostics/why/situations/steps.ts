/** Steps that several situations share. Objects live in the namespace `default`. */

import { createAuthority, issueServing } from '../../../../src/api/auth/pki.ts';
import type { KindMap, KindName } from '../../../../src/client/types.ts';
import { deployment, service } from '../../../agents/cluster/objects.ts';
import type { Scene } from './harness.ts';

export const DAY_MS = 86_400_000;

export const key = (name: string) => ({ namespace: 'default', name });

/** Creates an object from its name and its other fields. */
export function create(scene: Scene, kind: KindName, name: string, fields: object) {
  return scene.client.create(kind, { metadata: key(name), ...fields } as KindMap[KindName]);
}

/** A merge patch, of the status if the body has one. */
export function patch(scene: Scene, kind: KindName, name: string, body: object) {
  const part = 'status' in body ? ({ subresource: 'status' } as const) : {};
  return scene.client.patch(kind, key(name), { type: 'merge', body }, part);
}

/** The Deployment `web` with two ready pods, and its Service. */
export async function serveWeb(scene: Scene, spec: Parameters<typeof service>[2] = {}) {
  await scene.cluster.apply([deployment('web', { replicas: 2 }), service('web', 'web', spec)]);
  await scene.settle(() => scene.cluster.list('Deployment')[0]?.status?.readyReplicas === 2);
}

/** The fields of a TLS Secret whose certificate is valid from now for some days. */
export async function tlsSecret({ cluster: { clock } }: Scene, days: number) {
  const request = { nodeName: 'web.test', addresses: ['web.test'] };
  const options = { clock, lifetimeMs: days * DAY_MS };
  const { certificatePem, keyPem } = await issueServing(
    await createAuthority({ clock }),
    request,
    options,
  );
  return {
    type: 'kubernetes.io/tls',
    stringData: { 'tls.crt': certificatePem, 'tls.key': keyPem },
  };
}
