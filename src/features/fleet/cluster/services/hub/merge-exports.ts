/** Makes one import of the exports of a name, by the conflict resolution of KEP-1645. Pure. */

import type { Steps } from '../../../../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../../../../resources/common/equality.ts';
import type { Fault } from '../../../kinds/messages.ts';
import {
  CLUSTERS_LISTED_MAX,
  type ExportedService,
  HOSTS_MAX,
  type ImportedService,
  PORTS_MAX,
  portId,
  type ServiceProperties,
  type SharedPort,
} from '../../../kinds/services.ts';

export type ClusterExport = ExportedService & { readonly cluster: string };

export type Merged = {
  readonly imported: ImportedService;
  /** The oldest export, whose properties win in a conflict. */
  readonly oldest: Pick<ClusterExport, 'cluster' | 'created' | 'properties'>;
  /**
   * The conflicts that are reported to every exporter. Empty with more than `CLUSTERS_LISTED_MAX`
   * exporters: each is then told only how it differs from the oldest export.
   */
  readonly sharedConflicts: readonly string[];
};

type Differs = (one: ServiceProperties, other: ServiceProperties) => boolean;

const differIn =
  (read: (properties: ServiceProperties) => unknown): Differs =>
  (one, other) =>
    !sameJson(read(one), read(other));

/** The check for each kind of conflict, keyed by its reason in the condition Conflict. */
const CONFLICTS: Readonly<Record<string, Differs>> = {
  PortConflict: differIn(({ ports }) => Object.fromEntries(ports.map((one) => [portId(one), one]))),
  TypeConflict: differIn(({ type }) => type),
  SessionAffinityConflict: differIn(({ affinitySeconds }) => affinitySeconds === undefined),
  SessionAffinityConfigConflict: ({ affinitySeconds: one }, { affinitySeconds: other }) =>
    one !== undefined && other !== undefined && one !== other,
  LabelsConflict: differIn(({ labels = {} }) => labels),
  AnnotationsConflict: differIn(({ annotations = {} }) => annotations),
  InternalTrafficPolicyConflict: differIn(({ internalTrafficPolicy }) => internalTrafficPolicy),
  TrafficDistributionConflict: differIn(({ trafficDistribution }) => trafficDistribution),
};

/** The ports are the union of all; for everything else the oldest export wins. Undefined for none. */
export function* mergeExports(exports: readonly ClusterExport[]): Steps<Merged | undefined> {
  const byAge = exports.toSorted((a, b) =>
    (a.created === b.created ? a.cluster < b.cluster : a.created < b.created) ? -1 : 1,
  );
  if (byAge[0] === undefined) return undefined;
  const { service, cluster, created, properties } = byAge[0];
  const ports: SharedPort[] = [];
  for (const one of byAge) {
    for (const port of one.properties.ports) {
      const clashes = ports.some(
        (taken) => taken.name === port.name || portId(taken) === portId(port),
      );
      if (!clashes && ports.length < PORTS_MAX) ports.push(port);
    }
    yield;
  }
  const imported = { service, properties: { ...properties, ports } };
  const oldest = { cluster, created, properties };
  if (byAge.length > CLUSTERS_LISTED_MAX) return { imported, oldest, sharedConflicts: [] };
  const hosts = byAge.flatMap(({ cluster, hostnames }) =>
    [...new Set(hostnames)].map((hostname) => ({ cluster, hostname })),
  );
  const hasHosts = properties.type === 'Headless' && hosts.length <= HOSTS_MAX;
  return {
    imported: {
      ...imported,
      clusters: byAge.map((one) => one.cluster),
      ...(hasHosts && { hosts }),
    },
    oldest,
    sharedConflicts: conflictsWith(properties, byAge),
  };
}

/** What the condition Conflict of one of the merged exports says; undefined if it is False. */
export function conflictOf(
  { oldest, sharedConflicts }: Merged,
  own: ExportedService,
): Fault | undefined {
  const reasons =
    sharedConflicts.length > 0 ? sharedConflicts : conflictsWith(oldest.properties, [own]);
  if (reasons.length === 0) return undefined;
  const fields = reasons.map((reason) => reason.replace('Conflict', '')).join(', ');
  return {
    reason: reasons.join(),
    message: `The exports of this name differ in: ${fields}. The oldest, that of "${oldest.cluster}", decides, and ports that do not clash with its own are added. Make the Services and their ServiceExports alike.`,
  };
}

function conflictsWith(winner: ServiceProperties, exports: readonly ExportedService[]): string[] {
  return Object.entries(CONFLICTS)
    .filter(([, differs]) => exports.some(({ properties }) => differs(winner, properties)))
    .map(([reason]) => reason);
}
