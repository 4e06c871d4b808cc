/** What a ServiceExport offers to the fleet, and its conditions. Pure. */

import type { Service } from '../../../../../../agents/common/kinds.ts';
import {
  holds,
  Problem,
  type StatusCondition,
} from '../../../../../../agents/common/routing/gateway/conditions.ts';
import { keyOf } from '../../../../../client/keys.ts';
import {
  validateAnnotations,
  validateLabels,
} from '../../../../../resources/common/metadata-validation.ts';
import { bytesOf } from '../../../kinds/messages.ts';
import type { ServiceExport } from '../../../kinds/multicluster.ts';
import {
  type ExportedService,
  type ExportVerdict,
  HOSTS_MAX,
  PORTS_MAX,
  PROPERTIES_BYTES_MAX,
  type ServiceProperties,
  type SharedPort,
} from '../../../kinds/services.ts';
import { hostnameOf, type LocalService, readyEndpoints } from './local-service.ts';

/** Returns the export's entry in the report to the hub, or the reason why it is not valid. */
export function decideExport(
  exported: ServiceExport,
  local: LocalService | undefined,
): ExportedService | Problem {
  const { name, creationTimestamp } = exported.metadata;
  if (local === undefined)
    return new Problem('NoService', `This namespace has no Service "${name}". Create it.`);
  const properties = propertiesOf(exported, local.service);
  const problem = serviceProblem(local.service) ?? metadataProblem(properties);
  if (problem) return problem;
  const endpoints = local.slices.flatMap((slice) => readyEndpoints(slice));
  const entry = {
    service: keyOf(exported),
    created: creationTimestamp ?? '',
    properties,
    ready: endpoints.length > 0,
  };
  if (properties.type !== 'Headless') return entry;
  const hostnames = [...new Set(endpoints.map(hostnameOf))].sort();
  if (hostnames.length <= HOSTS_MAX) return { ...entry, hostnames };
  return new Problem(
    'TooManyPods',
    `A headless Service can be exported with up to ${HOSTS_MAX} pods. Export one with a cluster IP.`,
  );
}

/** Returns the conditions Valid, Ready and Conflict, based on the hub's last verdict. */
export function exportConditions(
  decided: ExportedService | Problem,
  verdict: ExportVerdict | undefined,
  isConnected: boolean,
): StatusCondition[] {
  if (decided instanceof Problem)
    return [holds('Valid', decided), holds('Ready', decided.as('Failed'))];
  const valid = holds('Valid', undefined, 'The Service can be exported.');
  const notReady = (reason: string, message: string) =>
    holds('Ready', new Problem(reason, message));
  const offline = notReady(
    'Pending',
    'The hub is out of reach, so only this site can use the Service. See "skein why hub/hub".',
  );
  if (verdict === undefined)
    return [valid, isConnected ? notReady('Pending', 'The hub has not answered yet.') : offline];
  if (verdict.refusal !== undefined) return [valid, notReady('Failed', verdict.refusal)];
  const message = decided.ready
    ? 'The fleet can use the Service.'
    : 'The Service is exported, and has no ready endpoint here.';
  return [
    valid,
    isConnected ? { type: 'Ready', status: 'True', reason: 'Exported', message } : offline,
    {
      type: 'Conflict',
      status: verdict.conflict ? 'True' : 'False',
      reason: verdict.conflict?.reason ?? 'NoConflicts',
      message: verdict.conflict?.message ?? 'It agrees with the oldest export of this name.',
    },
  ];
}

function serviceProblem({
  spec: { type, selector = {}, ports = [] },
}: Service): Problem | undefined {
  if (type === 'ExternalName')
    return new Problem(
      'InvalidServiceType',
      'A Service of type ExternalName cannot be exported. Create it in each cluster.',
    );
  if (Object.keys(selector).length === 0)
    return new Problem(
      'InvalidServiceType',
      'A Service without a selector cannot be exported, since its endpoints may be any address. Export a Service of pods, such as a proxy for that address.',
    );
  if (ports.some(({ protocol }) => protocol === 'SCTP'))
    return new Problem(
      'UnsupportedProtocol',
      'SCTP is not carried between sites. Export a Service with only TCP and UDP ports.',
    );
  if (ports.length > 0 && ports.length <= PORTS_MAX) return undefined;
  return new Problem(
    'UnsupportedPorts',
    `Only declared ports are carried between sites. Give the Service 1 to ${PORTS_MAX} spec.ports.`,
  );
}

function metadataProblem(properties: ServiceProperties): Problem | undefined {
  if (bytesOf(properties) > PROPERTIES_BYTES_MAX)
    return new Problem(
      'TooLarge',
      `The ports, spec.exportedLabels and spec.exportedAnnotations exceed ${PROPERTIES_BYTES_MAX} bytes. Remove some.`,
    );
  const [error] = [
    ...validateLabels(properties.labels, 'spec.exportedLabels'),
    ...validateAnnotations(properties.annotations, 'spec.exportedAnnotations'),
  ];
  return error && new Problem('InvalidMetadata', `${error.field}: ${error.detail}`);
}

function propertiesOf(exported: ServiceExport, { spec }: Service): ServiceProperties {
  const { exportedLabels: labels, exportedAnnotations: annotations } = exported.spec ?? {};
  const { internalTrafficPolicy, trafficDistribution } = spec;
  const affinitySeconds = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
  const ports = (spec.ports ?? []).map(
    ({ name, protocol, port, appProtocol }): SharedPort => ({
      ...(name && { name }),
      protocol: protocol === 'UDP' ? 'UDP' : 'TCP',
      port,
      ...(appProtocol && { appProtocol }),
    }),
  );
  return {
    type: spec.clusterIP === 'None' ? 'Headless' : 'ClusterSetIP',
    ports,
    ...(affinitySeconds !== undefined && { affinitySeconds }),
    ...(internalTrafficPolicy === 'Local' && { internalTrafficPolicy }),
    ...(trafficDistribution && { trafficDistribution }),
    ...(labels && { labels }),
    ...(annotations && { annotations }),
  };
}
