/** What the files of this folder share: their side of the fleet, the kinds, and status writes. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { withTransitionTimes } from '../../../../../../agents/cluster/common/transition-times.ts';
import type { StatusCondition } from '../../../../../../agents/common/routing/gateway/conditions.ts';
import { sameStatus } from '../../../../../../agents/common/writes.ts';
import type { Client, Informer, KindMap, KindName } from '../../../../../client/types.ts';
import { isoSeconds } from '../../../../../lib/iso-seconds.ts';
import { PREINSTALLED_LABEL } from '../../../../../resources/apiextensions/preinstalled.ts';
import { findCondition } from '../../../../../resources/common/conditions.ts';
import {
  MULTICLUSTER_KINDS,
  type ServiceExport,
  type ServiceImport,
} from '../../../../../resources/networking/multicluster.ts';
import type { OwnerReference } from '../../../../../resources/types.ts';
import type { ServicesReport } from '../../../kinds/services.ts';
import { hubOf } from '../../common/site-objects.ts';
import type { Connect } from '../flows/protocol.ts';
import type { ServicePorts } from '../ports.ts';

/** In what a site and the hub's own cluster differ. */
export type FleetSide = ServicePorts & {
  /** The name of the Site, or HUB. */
  readonly cluster: string;
  /** In each direction. */
  readonly flowsMax: number;
  /** To a pod of another cluster. */
  readonly connect: Connect;
  isConnected(): boolean;
  report(report: ServicesReport): void;
};

type Status = { readonly conditions: readonly StatusCondition[]; readonly clusters?: unknown };

export const EXPORT_KIND = MULTICLUSTER_KINDS.ServiceExport as KindName;
export const IMPORT_KIND = MULTICLUSTER_KINDS.ServiceImport as KindName;

export const exportsOf = (client: Client) =>
  client.informer(EXPORT_KIND) as unknown as Informer<ServiceExport>;
export const importsOf = (client: Client) =>
  client.informer(IMPORT_KIND) as unknown as Informer<ServiceImport>;

/** True if a definition is not Skein's: another implementation serves the API here. */
export function standsAside(client: Client): boolean {
  return [EXPORT_KIND, IMPORT_KIND].some((name) => {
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

/** The owner of what a site has from its hub, so that leaving removes it. None at the hub. */
export function hubOwners(client: Client): OwnerReference[] | undefined {
  const { name, uid = '' } = hubOf(client)?.metadata ?? {};
  return name === undefined ? undefined : [{ apiVersion: 'skein.io/v1', kind: 'Hub', name, uid }];
}

/** Writes the status if it differs, with a Warning event for the first new fault in it. */
export async function writeStatus(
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
  if (sameStatus(status, object.status)) return;
  const kind = object.kind === 'ServiceExport' ? EXPORT_KIND : IMPORT_KIND;
  await client.updateStatus(kind, { ...object, status } as KindMap[KindName]);
  const fault = conditions.find(
    ({ type, status, reason }) =>
      (status === 'True') === (type === 'Conflict') &&
      reason !== 'Pending' &&
      reason !== findCondition(object, type)?.reason,
  );
  if (fault) events.event(object, 'Warning', fault.reason, fault.message);
}
