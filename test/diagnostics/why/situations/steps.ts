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
  await numberNetwork(scene);
}

/** Gives the nodes a and b the addresses of FakeTraffic and podCIDRs, and their pods IPs of those. */
export async function numberNetwork(scene: Scene): Promise<void> {
  for (const [index, name] of ['a', 'b'].entries()) {
    if (!scene.client.informer('Node').get({ name })) continue;
    const podCIDR = `10.244.${9 - index}.0/24`;
    const addresses = [{ type: 'InternalIP', address: `192.0.2.${1 + index}` }];
    await patch(scene, 'Node', name, { spec: { podCIDR, podCIDRs: [podCIDR] } });
    await patch(scene, 'Node', name, { status: { addresses } });
    const pods = scene.cluster.list('Pod').filter(({ spec }) => spec.nodeName === name);
    for (const [at, { metadata }] of pods.entries()) {
      const ip = `10.244.${9 - index}.${2 + at}`;
      await patch(scene, 'Pod', metadata.name, { status: { podIP: ip, podIPs: [{ ip }] } });
    }
  }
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
