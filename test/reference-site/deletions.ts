/** Objects without data that somebody deletes at the site. The Bundle or Skein makes each anew. */

import { waitFor } from '../e2e/support/cluster.ts';
import type { Sequel } from './events.ts';
import type { Scene } from './scene.ts';
import { type Site, WORK_DEADLINE_MS } from './site.ts';

type Place = { readonly resource: string; readonly name: string; readonly namespace?: string };

/** The Bundle's objects without which the shop does not answer. */
export const VITAL_OBJECTS = {
  deployment: { resource: 'deployments', name: 'web' },
  statefulset: { resource: 'statefulsets', name: 'database' },
  service: { resource: 'services', name: 'till' },
  ingress: { resource: 'ingresses', name: 'shop' },
  policy: { resource: 'networkpolicies', name: 'data' },
};

export const OBJECTS: Readonly<Record<string, Place>> = {
  ...VITAL_OBJECTS,
  pool: { resource: 'addresspools', name: 'shop' },
  certificate: { resource: 'secrets', name: 'shop-tls' },
  dns: { resource: 'services', name: 'kube-dns', namespace: 'kube-system' },
  proxy: { resource: 'services', name: 'skein-ingress', namespace: 'kube-system' },
};

const ADMISSION = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: 'freeze' } };

export async function deleteObject({ site }: Scene, target: string): Promise<Sequel> {
  const uid = () => actOn(site, target, 'get', '-o=jsonpath={.metadata.uid}');
  const before = await uid();
  await actOn(site, target, 'delete', '--wait=false');
  const isNew = async () => (await uid()) !== before;
  return { verify: () => waitFor(`a new ${target}`, isNew, WORK_DEADLINE_MS) };
}

/** An admission policy refuses the repair, until every sign has named the missing object. */
export async function deleteAndBlockRepair(scene: Scene, target: string): Promise<Sequel> {
  const { site, observer } = scene;
  const { resource, name } = VITAL_OBJECTS[target as keyof typeof VITAL_OBJECTS];
  const rule = { apiGroups: ['*'], apiVersions: ['*'], operations: ['CREATE'] };
  await site.apply({
    ...ADMISSION,
    kind: 'ValidatingAdmissionPolicy',
    spec: {
      matchConstraints: { resourceRules: [{ ...rule, resources: [resource] }] },
      validations: [{ expression: 'false', message: 'changes are frozen' }],
    },
  });
  await site.apply({
    ...ADMISSION,
    kind: 'ValidatingAdmissionPolicyBinding',
    spec: { policyName: ADMISSION.metadata.name, validationActions: ['Deny'] },
  });
  const sequel = await deleteObject(scene, target);
  // Without the policy that admits clients, the one that denies them is the cause.
  await observer.toldOf(target === 'policy' ? 'NetworkPolicy shop/default' : `shop/${name}`);
  const kinds = 'validatingadmissionpolicybinding,validatingadmissionpolicy';
  await site.kubectl('delete', kinds, ADMISSION.metadata.name);
  return sequel;
}

function actOn(site: Site, target: string, verb: string, flag: string): Promise<string> {
  const { resource, name, namespace = 'shop' } = OBJECTS[target] as Place;
  return site.kubectl(verb, '-n', namespace, resource, name, flag);
}
