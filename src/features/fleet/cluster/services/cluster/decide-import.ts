/** The objects that make an import work: its ServiceImport, derived Services and their slices. Pure. */

import type { EndpointSlice, Service } from '../../../../../../agents/common/kinds.ts';
import { controllerOf } from '../../../../../../agents/common/owners.ts';
import { parseKey } from '../../../../../client/keys.ts';
import { familyOf } from '../../../../../lib/ip.ts';
import {
  IMPORT_LABEL,
  IMPORTED_HOST_ANNOTATION,
} from '../../../../../resources/networking/multicluster.ts';
import type { KubeObject, ObjectMeta } from '../../../../../resources/types.ts';
import { SERVICE_IMPORTS, type ServiceImport } from '../../../kinds/multicluster.ts';
import type {
  ExportedService,
  Host,
  ImportedService,
  ServiceProperties,
  SharedPort,
} from '../../../kinds/services.ts';
import {
  type LocalService,
  MANAGED_BY_LABEL,
  readyEndpoints,
  SERVICE_LABEL,
  shortHash,
  targetPortOf,
} from './local-service.ts';

/** Something that gets its own Service and cluster IP: an import, or one pod of a headless one. */
export type Frontend = {
  readonly owner: ServiceImport;
  readonly properties: ServiceProperties;
  readonly host: Host | undefined;
  /** The export of this cluster, if it can serve the frontend. */
  readonly local: LocalService | undefined;
};

export type GatewayEndpoint = {
  readonly nodeName: string;
  readonly addresses: readonly string[];
  portOf(port: SharedPort): number | undefined;
};

const MANAGER = 'fleet-services.skein.io';

/** The key of the import from which a Service or EndpointSlice is derived; none for any other. */
export function importOfDerived(object: KubeObject): string[] {
  const { namespace, labels } = object.metadata;
  const name = labels?.[IMPORT_LABEL];
  return name && controllerOf(object)?.kind === 'ServiceImport' ? [`${namespace}/${name}`] : [];
}

/**
 * Returns the import that the hub has assigned, with this cluster's hosts replaced by the current
 * ones. Without an assignment, the cluster's own export is imported alone, so that this works
 * without the hub.
 */
export function withOwnExport(
  assigned: ImportedService | undefined,
  own: ExportedService | undefined,
  cluster: string,
): ImportedService | undefined {
  const hosts = [
    ...(assigned?.hosts ?? []).filter((host) => host.cluster !== cluster),
    ...(own?.hostnames ?? []).map((hostname) => ({ cluster, hostname })),
  ];
  if (assigned) return { ...assigned, hosts };
  return own && { service: own.service, properties: own.properties, clusters: [cluster], hosts };
}

/** The name of the Service of a frontend. */
export function derivedName(name: string, host?: Host): string {
  return `derived-${shortHash(host ? `${host.hostname}.${host.cluster}.${name}` : name)}`;
}

/**
 * Builds the ServiceImport. Its ClusterSet IPs are those of the Service `derived`, if it exists.
 */
export function serviceImportOf(
  { service, properties }: ImportedService,
  derived: Service | undefined,
): ServiceImport {
  const { namespace = '', name } = parseKey(service);
  const { type, ports, labels, annotations = {}, trafficDistribution } = properties;
  const { clusterIPs: ips, ipFamilies } = (type === 'ClusterSetIP' && derived?.spec) || {};
  return {
    apiVersion: SERVICE_IMPORTS.apiVersion,
    kind: 'ServiceImport',
    metadata: { namespace, name, labels: { ...labels, [IMPORT_LABEL]: name }, annotations },
    spec: {
      type,
      ports: ports.map(({ name, protocol, port, appProtocol }) => ({
        name,
        protocol,
        port,
        appProtocol,
      })),
      ips,
      ipFamilies,
      trafficDistribution,
      ...routingOf(properties),
    },
  };
}

/**
 * Builds the Service of a frontend. If this cluster exports the Service too, the same IP families
 * are used. Otherwise clients of the other family would be sent to another cluster although local
 * pods could serve them.
 */
export function derivedService({ owner, properties, host, local }: Frontend): Service {
  const ipFamilies = local?.service.spec.ipFamilies;
  const annotations = host
    ? { [IMPORTED_HOST_ANNOTATION]: `${host.hostname}.${host.cluster}` }
    : {};
  return {
    metadata: { ...derivedMetadata(owner, derivedName(owner.metadata.name, host)), annotations },
    spec: {
      type: 'ClusterIP',
      selector: undefined,
      ports: namedPorts(properties).map(({ name, protocol, port, appProtocol }) => ({
        name,
        protocol,
        port,
        appProtocol,
        targetPort: port,
      })),
      ipFamilyPolicy: ipFamilies?.length === 1 ? 'SingleStack' : 'PreferDualStack',
      ...(ipFamilies && { ipFamilies }),
      ...routingOf(properties),
    },
  };
}

/**
 * Builds the EndpointSlices of a frontend: copies of the ready local endpoints, and for ports
 * without such an endpoint, slices that point to the gateway to other clusters.
 */
export function derivedSlices(frontend: Frontend, gateway: GatewayEndpoint): EndpointSlice[] {
  const { owner, properties, host, local } = frontend;
  const service = derivedName(owner.metadata.name, host);
  const labels = { [SERVICE_LABEL]: service, [MANAGED_BY_LABEL]: MANAGER };
  const portsBy = (numberOf: (port: SharedPort) => number | undefined) =>
    namedPorts(properties)
      .map((one) => ({ name: one.name ?? '', protocol: one.protocol, port: numberOf(one) }))
      .filter(({ port }) => port !== undefined);
  const isUseful = ({ ports, endpoints }: EndpointSlice) => ports?.length && endpoints?.length;
  const copies = (local?.slices ?? [])
    .map(
      (slice): EndpointSlice => ({
        metadata: derivedMetadata(owner, `${service}-${shortHash(slice.metadata.name)}`, labels),
        addressType: slice.addressType,
        ports: portsBy((port) => local && targetPortOf(local.service, slice, port)),
        // With a hostname, the pod's address would get a second PTR record.
        endpoints: readyEndpoints(slice, host?.hostname).map(({ hostname: _, ...rest }) => rest),
      }),
    )
    .filter(isUseful);
  const served = new Set(copies.flatMap(({ ports }) => ports?.map(({ name }) => name)));
  const remote = gateway.addresses.map(
    (address): EndpointSlice => ({
      metadata: derivedMetadata(owner, `${service}-${familyOf(address).toLowerCase()}`, labels),
      addressType: familyOf(address),
      ports: portsBy(gateway.portOf).filter(({ name }) => !served.has(name)),
      endpoints: [
        { addresses: [address], conditions: { ready: true }, nodeName: gateway.nodeName },
      ],
    }),
  );
  return [...copies, ...remote.filter(isUseful)];
}

function routingOf({ affinitySeconds: timeoutSeconds, internalTrafficPolicy }: ServiceProperties) {
  return {
    sessionAffinity: timeoutSeconds ? 'ClientIP' : 'None',
    sessionAffinityConfig: timeoutSeconds ? { clientIP: { timeoutSeconds } } : undefined,
    internalTrafficPolicy: internalTrafficPolicy ?? 'Cluster',
  } as const;
}

/**
 * The ports of an import are the union of several exports, so an unnamed port may be among others.
 * A Service with several ports must name them all.
 */
function namedPorts({ ports }: ServiceProperties): readonly SharedPort[] {
  return ports.length > 1
    ? ports.map((one) => ({ ...one, name: one.name ?? `unnamed-${one.port}` }))
    : ports;
}

function derivedMetadata(owner: ServiceImport, name: string, labels = {}): ObjectMeta {
  const { namespace = '', name: ownerName, uid = '' } = owner.metadata;
  return {
    namespace,
    name,
    labels: { ...labels, [IMPORT_LABEL]: ownerName },
    ownerReferences: [
      {
        apiVersion: SERVICE_IMPORTS.apiVersion,
        kind: 'ServiceImport',
        name: ownerName,
        uid,
        controller: true,
      },
    ],
  };
}
