/**
 * Services. The server allocates cluster IPs and node ports; an update that omits them keeps them.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN, wideColumn } from '../../common/columns.ts';
import { declareKind, PLAIN, PROXY_VERBS } from '../../common/declare-kind.ts';
import { formatLabels } from '../../common/labels.ts';
import type { Service, ServicePort } from '../../generated/kinds.ts';
import { validateServiceStatus } from './load-balancer-status.ts';
import {
  dropUnneeded,
  isReachableFromOutside,
  keepAllocated,
  needsClusterIp,
  syncAddresses,
} from './service-changes.ts';
import { TRAFFIC_POLICIES, validateService, validateServiceUpdate } from './service-validation.ts';
import { serviceWarnings } from './service-warnings.ts';

const AFFINITY_SECONDS = 10_800;
const NONE = '<none>';

/** The declaration of Service. */
export const serviceKind = declareKind<Service>({
  ...PLAIN,
  group: '',
  version: 'v1',
  kind: 'Service',
  plural: 'services',
  shortNames: ['svc'],
  categories: ['all'],
  namespaced: true,
  schema: 'io.k8s.api.core.v1.Service',
  hasStatus: true,
  subresources: [{ name: 'proxy', kind: 'ServiceProxyOptions', verbs: PROXY_VERBS }],
  nameRule: 'dns-label',
  defaults: defaultService,
  prepareCreate: (service) => {
    service.status = { loadBalancer: {} };
    syncAddresses(service.spec, undefined);
  },
  prepareUpdate: (service, old) => {
    // `status.loadBalancer` is reset when the type is no longer LoadBalancer.
    const isBalanced = service.spec.type === 'LoadBalancer';
    service.status = isBalanced ? old.status : { ...old.status, loadBalancer: {} };
    keepAllocated(service.spec, old.spec);
    syncAddresses(service.spec, old.spec);
    dropUnneeded(service.spec, old.spec);
  },
  validate: validateService,
  validateUpdate: validateServiceUpdate,
  validateStatusUpdate: validateServiceStatus,
  warnings: serviceWarnings,
  selectableFields: (service) => ({
    'spec.clusterIP': service.spec?.clusterIP ?? '',
    'spec.type': service.spec?.type ?? '',
  }),
  columns: [
    NAME_COLUMN,
    column('Type', 'How the service is exposed.'),
    column('Cluster-IP', 'Address within the cluster.'),
    column('External-IP', 'Address from outside.'),
    column('Port(s)', 'Ports the service listens on, with node port and protocol.'),
    AGE_COLUMN,
    wideColumn('Selector', 'Labels of the pods behind the service.'),
  ],
  cells: (service, nowMs) => [
    service.metadata.name,
    service.spec?.type ?? '',
    service.spec?.clusterIPs?.[0] || service.spec?.clusterIP || NONE,
    externalAddress(service),
    portsCell(service.spec?.ports ?? []),
    ageCell(service, nowMs),
    formatLabels(service.spec?.selector),
  ],
});

function defaultService(service: Service): void {
  service.spec ??= {};
  const { spec } = service;
  spec.sessionAffinity ||= 'None';
  if (spec.sessionAffinity === 'None') delete spec.sessionAffinityConfig;
  if (spec.sessionAffinity === 'ClientIP') {
    spec.sessionAffinityConfig ??= {};
    spec.sessionAffinityConfig.clientIP ??= {};
    spec.sessionAffinityConfig.clientIP.timeoutSeconds ??= AFFINITY_SECONDS;
  }
  spec.type ||= 'ClusterIP';
  for (const port of spec.ports ?? []) {
    port.protocol ||= 'TCP';
    port.targetPort ||= port.port;
  }
  if (isReachableFromOutside(spec)) spec.externalTrafficPolicy ||= 'Cluster';
  if (needsClusterIp(spec)) spec.internalTrafficPolicy ??= 'Cluster';
  else if (TRAFFIC_POLICIES.includes(spec.internalTrafficPolicy ?? '')) {
    // ExternalName Services have no `internalTrafficPolicy`.
    delete spec.internalTrafficPolicy;
  }
  service.status ??= {};
  service.status.loadBalancer ??= {};
  if (spec.type !== 'LoadBalancer') return;
  spec.allocateLoadBalancerNodePorts ??= true;
  for (const address of service.status.loadBalancer.ingress ?? []) {
    if (address.ip) address.ipMode ??= 'VIP';
  }
}

function externalAddress(service: Service): string {
  const { spec } = service;
  const external = spec?.externalIPs ?? [];
  switch (spec?.type) {
    case 'ExternalName':
      return spec.externalName || NONE;
    case 'LoadBalancer': {
      const ingress = (service.status?.loadBalancer?.ingress ?? []).map(
        ({ ip, hostname }) => ip || hostname || '',
      );
      const all = [...new Set(ingress.filter((address) => address !== ''))].sort();
      return [...all, ...external].join(',') || '<pending>';
    }
    default:
      return external.join(',') || NONE;
  }
}

function portsCell(ports: readonly ServicePort[]): string {
  const texts = ports.map((port) =>
    port.nodePort
      ? `${port.port}:${port.nodePort}/${port.protocol}`
      : `${port.port}/${port.protocol}`,
  );
  return texts.join(',') || NONE;
}
