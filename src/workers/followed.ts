/** The kinds of which a worker holds objects. The views in `replica/` decide which objects. */

import { POOL_KIND } from '../../agents/common/address-pools.ts';
import { GATEWAY_KINDS } from '../../agents/common/routing/gateway/kinds.ts';
import { TLS_CERTIFICATE_KIND } from '../../agents/common/routing/issuance/names.ts';
import { internalKey, resourcePrefix } from '../store/keys.ts';

const core = (plural: string) => ({ group: '', plural });
const storage = (plural: string) => ({ group: 'storage.k8s.io', plural });
const custom = (definition: string) => {
  const [plural = '', ...group] = definition.split('.');
  return [definition, { group: group.join('.'), plural }] as const;
};

/** The kinds of the shared and the own view. */
export const OF_ALL_WORKERS = {
  ClusterTrustBundle: { group: 'certificates.k8s.io', plural: 'clustertrustbundles' },
  ConfigMap: core('configmaps'),
  CSIDriver: storage('csidrivers'),
  CSINode: storage('csinodes'),
  EndpointSlice: { group: 'discovery.k8s.io', plural: 'endpointslices' },
  'injections.skein.io': { group: 'skein.io', plural: 'injections' },
  Namespace: core('namespaces'),
  NetworkPolicy: { group: 'networking.k8s.io', plural: 'networkpolicies' },
  Node: core('nodes'),
  PersistentVolume: core('persistentvolumes'),
  PersistentVolumeClaim: core('persistentvolumeclaims'),
  Pod: core('pods'),
  'podranges.skein.io': { group: 'skein.io', plural: 'podranges' },
  'replicatedvolumes.skein.io': { group: 'skein.io', plural: 'replicatedvolumes' },
  RuntimeClass: { group: 'node.k8s.io', plural: 'runtimeclasses' },
  Secret: core('secrets'),
  Service: core('services'),
  ServiceCIDR: { group: 'networking.k8s.io', plural: 'servicecidrs' },
  VolumeAttachment: storage('volumeattachments'),
} as const;

/** OF_ALL_WORKERS, plus the kinds that only the serving view (replica/serving-view.ts) has. */
export const FOLLOWED = {
  ...Object.fromEntries(
    [POOL_KIND, TLS_CERTIFICATE_KIND, ...Object.values(GATEWAY_KINDS)].map(custom),
  ),
  ...OF_ALL_WORKERS,
  Endpoints: core('endpoints'),
  Ingress: { group: 'networking.k8s.io', plural: 'ingresses' },
  IngressClass: { group: 'networking.k8s.io', plural: 'ingressclasses' },
  ResourceQuota: core('resourcequotas'),
} as const;

export type FollowedKind = keyof typeof FOLLOWED;

export const prefixOf = (kind: FollowedKind): string =>
  resourcePrefix(FOLLOWED[kind].group, FOLLOWED[kind].plural);

export const keyOf = (kind: FollowedKind, name: string, namespace = ''): string =>
  `${prefixOf(kind)}${namespace}/${name}`;

/** Exists only in workers' copies: `{ id }` of the key that signs service account tokens. */
export const TOKEN_KEY_ID = internalKey('worker-facts', 'token-key');
/**
 * A key that exists only in the copies of workers with the serving view. It tells the worker that
 * it may serve Ingresses and load balancer addresses.
 */
export const SERVING_GRANT = internalKey('worker-facts', 'serving');
