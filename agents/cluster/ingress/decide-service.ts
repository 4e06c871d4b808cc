/** Computes the desired state of an ingress Service. What administrators added is kept. Pure. */

import { formatKey, keyOf } from '../../../src/client/keys.ts';
import type { Service } from '../../common/kinds.ts';
import { INDEPENDENT_PORTS_ANNOTATION, portKey } from '../../common/load-balancers.ts';
import { controllerReference } from '../../common/owners.ts';
import { type Plan, portNameOf, SHARED_KEY } from './plan.ts';

type Texts = Readonly<Record<string, string>>;

/**
 * Marks the Services of this controller. These three keys and the event reason `SyncEntranceFailed`
 * say "entrance" because clusters have stored them and users select by them.
 */
export const INGRESS_SERVICE_LABEL = 'skein.io/entrance';
/**
 * Annotations that list the label and annotation keys that this controller wrote, separated by
 * commas. Only the listed keys are ever removed.
 */
const OWN_LABELS = 'skein.io/entrance-labels';
const OWN_ANNOTATIONS = 'skein.io/entrance-annotations';

/**
 * True for a Service of this controller. The shared ingress Service counts even without the label,
 * because an administrator may have created it in advance.
 */
export const isIngressService = (service: Service): boolean =>
  service.metadata.labels?.[INGRESS_SERVICE_LABEL] === 'true' || keyOf(service) === SHARED_KEY;

/**
 * True for the shared ingress Service if an administrator has added settings. Such a Service is
 * kept after the last Ingress is deleted: if it were created again, it would admit the clients that
 * its `loadBalancerSourceRanges` kept out.
 */
export function isCustomized(service: Service): boolean {
  const { annotations = {} } = service.metadata;
  const { loadBalancerSourceRanges = [], externalIPs = [], ...spec } = service.spec;
  const additions = [
    ...Object.keys(foreignTexts(annotations, annotations[OWN_ANNOTATIONS])),
    ...loadBalancerSourceRanges,
    ...externalIPs,
    spec.loadBalancerIP,
    spec.loadBalancerClass,
  ];
  return keyOf(service) === SHARED_KEY && additions.some(Boolean);
}

/** The Service as it should be, given the `present` one. */
export function decideService({ ingressService, ports }: Plan, present?: Service): Service {
  const { namespace, name, owner } = ingressService;
  const labels = { ...ingressService.labels, [INGRESS_SERVICE_LABEL]: 'true' };
  const annotations = {
    ...ingressService.annotations,
    ...(formatKey(ingressService) === SHARED_KEY && { [INDEPENDENT_PORTS_ANNOTATION]: 'true' }),
  };
  const before = present?.metadata.annotations ?? {};
  const { selector: _, ...spec } = present?.spec ?? {
    ipFamilyPolicy: 'PreferDualStack',
    allocateLoadBalancerNodePorts: false,
  };
  const nodePorts = new Map(present?.spec.ports?.map((port) => [portKey(port), port.nodePort]));
  return {
    ...present,
    metadata: {
      ...present?.metadata,
      namespace,
      name,
      labels: { ...foreignTexts(present?.metadata.labels, before[OWN_LABELS]), ...labels },
      annotations: {
        ...foreignTexts(before, before[OWN_ANNOTATIONS]),
        ...annotations,
        [OWN_LABELS]: Object.keys(labels).sort().join(),
        [OWN_ANNOTATIONS]: Object.keys(annotations).sort().join(),
      },
      ...(owner && {
        ownerReferences: [controllerReference(owner, owner.apiVersion ?? '', owner.kind ?? '')],
      }),
    },
    spec: {
      ...spec,
      type: 'LoadBalancer',
      externalTrafficPolicy: 'Local',
      ports: ports.map((port) => {
        const nodePort = nodePorts.get(portKey(port));
        return {
          name: portNameOf(port),
          protocol: port.protocol,
          port: port.port,
          targetPort: port.protocol === 'TCP' ? port.proxyPort : port.port,
          ...(nodePort && { nodePort }),
        };
      }),
    },
  };
}

function foreignTexts(texts: Texts = {}, ownKeys = ''): Texts {
  const own = new Set([...ownKeys.split(','), OWN_LABELS, OWN_ANNOTATIONS]);
  return Object.fromEntries(Object.entries(texts).filter(([key]) => !own.has(key)));
}
