/** Shared by exports and imports: the interface to the rest of the fleet, and status writes. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { withTransitionTimes } from '../../../../../../agents/cluster/common/transition-times.ts';
import type { StatusCondition } from '../../../../../../agents/common/routing/gateway/conditions.ts';
import { writeStatus } from '../../../../../../agents/common/writes.ts';
import type { Client } from '../../../../../client/types.ts';
import { isoSeconds } from '../../../../../lib/iso-seconds.ts';
import { PREINSTALLED_LABEL } from '../../../../../resources/apiextensions/preinstalled.ts';
import { findCondition } from '../../../../../resources/common/conditions.ts';
import type { OwnerReference } from '../../../../../resources/types.ts';
import {
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
  type ServiceExport,
  type ServiceImport,
} from '../../../kinds/multicluster.ts';
import type { ServicesReport } from '../../../kinds/services.ts';
import { hubOf } from '../../common/site-objects.ts';
import type { Connect } from '../flows/protocol.ts';
import type { ServicePorts } from '../ports.ts';

/** What differs between a site and the hub's own cluster. */
export type FleetSide = ServicePorts & {
  /** The name of the Site, or HUB. */
  readonly cluster: string;
  /** The limit of concurrent connections, separately for incoming and outgoing ones. */
  readonly flowsMax: number;
  /** Opens a connection to a pod of another cluster. */
  readonly connect: Connect;
  isConnected(): boolean;
  report(report: ServicesReport): void;
};

type Status = {
  readonly conditions: readonly StatusCondition[];
  readonly clusters?: readonly { readonly cluster: string }[] | undefined;
};

/**
 * True if the definition of ServiceExport or ServiceImport was not installed by Skein. Another
 * implementation then serves that API in this cluster.
 */
export function standsAside(client: Client): boolean {
  return [SERVICE_EXPORTS.name, SERVICE_IMPORTS.name].some((name) => {
    const metadata = client.definitionOutlines().get({ name })?.metadata;
    return metadata !== undefined && metadata.labels?.[PREINSTALLED_LABEL] === undefined;
  });
}

/** Why this cluster does not import, or export; undefined if it does. */
export function whyNot(client: Client, direction: 'Import' | 'Export'): string | undefined {
  if (standsAside(client))
    return 'Another implementation has installed the definitions of multicluster.x-k8s.io.';
  const sharing = hubOf(client)?.spec.services ?? 'ImportAndExport';
  if (sharing.includes(direction)) return undefined;
  return `The Hub of this site has spec.services: ${sharing}. Change it with "kubectl edit hub hub".`;
}

/**
 * The owner references for objects that a site creates on behalf of its hub. The owner is the Hub
 * object, so they are garbage-collected when the site leaves. Undefined at the hub.
 */
export function hubOwners(client: Client): OwnerReference[] | undefined {
  const { name, uid = '' } = hubOf(client)?.metadata ?? {};
  return name === undefined ? undefined : [{ apiVersion: 'skein.io/v1', kind: 'Hub', name, uid }];
}

/** Writes the status if it differs, with a Warning event for the first new fault in it. */
export async function publishStatus(
  { client, clock, events }: ControllerContext,
  object: ServiceExport | ServiceImport,
  wanted: Status,
): Promise<void> {
  const observedGeneration = object.metadata.generation;
  const conditions = wanted.conditions.map((one) => ({ ...one, observedGeneration }));
  const status = withTransitionTimes(
    { ...wanted, conditions },
    object.status,
    isoSeconds(clock.nowMs()),
  );
  const kind = object.kind === 'ServiceExport' ? SERVICE_EXPORTS.name : SERVICE_IMPORTS.name;
  if (!(await writeStatus(client, kind, object, status))) return;
  const fault = conditions.find(
    ({ type, status, reason }) =>
      (status === 'True') === (type === 'Conflict') &&
      reason !== 'Pending' &&
      reason !== findCondition(object, type)?.reason,
  );
  if (fault) events.event(object, 'Warning', fault.reason, fault.message);
}
