/** EndpointSlices that mirror manually created Endpoints. Pure. */

import { familyOf, type IpFamily, unmappedIp } from '../../../src/lib/ip.ts';
import type {
  Endpoint,
  EndpointAddress,
  EndpointSlice,
  EndpointSubset,
  Endpoints,
  Service,
} from '../../common/kinds.ts';
import { controllerReference } from '../../common/owners.ts';
import { TRIGGER_TIME } from '../common/trigger-time.ts';

export const SERVICE_LABEL = 'kubernetes.io/service-name';
export const MANAGED_BY_LABEL = 'endpointslice.kubernetes.io/managed-by';
export const CONTROLLER = 'endpointslicemirroring-controller.k8s.io';
const SKIP_LABEL = 'endpointslice.kubernetes.io/skip-mirror';
const LEADER_ANNOTATION = 'control-plane.alpha.kubernetes.io/leader';
/** Annotations that describe the Endpoints object itself. */
const UNMIRRORED = [TRIGGER_TIME, 'kubectl.kubernetes.io/last-applied-configuration'];

/** Maximum of mirrored addresses per subset. */
const ADDRESSES_MAX = 1000;

/** True for Endpoints that no other controller mirrors: those of a Service without a selector. */
export function isMirrored(endpoints: Endpoints, service: Service | undefined): boolean {
  if (!service || endpoints.metadata.labels?.[SKIP_LABEL] === 'true') return false;
  if (endpoints.metadata.annotations?.[LEADER_ANNOTATION] !== undefined) return false;
  const { selector, type } = service.spec;
  const selects = selector !== undefined && Object.keys(selector).length > 0;
  return !selects && type !== 'ExternalName';
}

/** The slices equivalent to `endpoints`: one for each subset and address family. */
export function mirrorSlices(endpoints: Endpoints): EndpointSlice[] {
  const slices: EndpointSlice[] = [];
  (endpoints.subsets ?? []).forEach((subset, index) => {
    for (const addressType of ['IPv4', 'IPv6'] as const) {
      const mirrored = endpointsOf(subset, addressType);
      if (mirrored.length === 0) continue;
      slices.push(sliceOf(endpoints, { subset, index, addressType, mirrored }));
    }
  });
  return slices;
}

type Part = {
  readonly subset: EndpointSubset;
  readonly index: number;
  readonly addressType: IpFamily;
  readonly mirrored: Endpoint[];
};

function sliceOf(
  endpoints: Endpoints,
  { subset, index, addressType, mirrored }: Part,
): EndpointSlice {
  const { name, namespace, labels, annotations = {} } = endpoints.metadata;
  const copied = Object.entries(annotations).filter(([key]) => !UNMIRRORED.includes(key));
  const suffix = `${index}-${addressType.toLowerCase()}`;
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      // The name is derived from the subset's position, so that the next reconcile finds and
      // updates the same slice.
      name: `${name}-mirror-${suffix}`,
      ...(namespace === undefined ? {} : { namespace }),
      labels: { ...labels, [SERVICE_LABEL]: name, [MANAGED_BY_LABEL]: CONTROLLER },
      ...(copied.length === 0 ? {} : { annotations: Object.fromEntries(copied) }),
      ownerReferences: [controllerReference(endpoints, 'v1', 'Endpoints')],
    },
    addressType,
    endpoints: mirrored,
    ports: (subset.ports ?? []).map((port) => ({
      name: port.name ?? '',
      port: port.port,
      protocol: port.protocol ?? 'TCP',
      ...(port.appProtocol === undefined ? {} : { appProtocol: port.appProtocol }),
    })),
  };
}

function endpointsOf(subset: EndpointSubset, family: IpFamily): Endpoint[] {
  const ofFamily = ({ ip }: EndpointAddress) => familyOf(unmappedIp(ip)) === family;
  const ready = (subset.addresses ?? []).filter(ofFamily).map((one) => endpointOf(one, true));
  const waiting = (subset.notReadyAddresses ?? [])
    .filter(ofFamily)
    .map((one) => endpointOf(one, false));
  return [...ready, ...waiting].slice(0, ADDRESSES_MAX);
}

function endpointOf(
  { ip, hostname, nodeName, targetRef }: EndpointAddress,
  ready: boolean,
): Endpoint {
  return {
    // Endpoints accept any spelling of an IP address, EndpointSlices only the canonical form.
    addresses: [unmappedIp(ip)],
    conditions: { ready },
    ...(hostname === undefined ? {} : { hostname }),
    ...(nodeName === undefined ? {} : { nodeName }),
    ...(targetRef === undefined ? {} : { targetRef }),
  };
}
