/** The report and the assignment of this part, with the checks of what an untrusted peer sends. Pure. */

import { isRecord } from '../../../../lib/is-record.ts';
import {
  isAmount,
  isText,
  listOf,
  optional,
  type Shape,
  withFields,
} from '../../../../lib/shapes.ts';
import {
  validateAnnotations,
  validateLabels,
} from '../../../../resources/common/metadata-validation.ts';
import {
  dnsLabelProblems,
  labelKeyProblems,
} from '../../../../resources/common/names-validation.ts';
import { EXPORTS_MAX, type ServiceProperties, type ServicesReport } from '../../kinds/services.ts';
import type { Fault, Section } from '../common/context.ts';

/** A pod of a headless Service. */
export type Host = { readonly cluster: string; readonly hostname: string };

/** It says nothing of readiness or connections, so that their changes are sent to nobody. */
export type ImportedService = {
  /** `namespace/name`. */
  readonly service: string;
  readonly properties: ServiceProperties;
  /** Absent beyond CLUSTERS_LISTED_MAX. */
  readonly clusters?: readonly string[];
  /** Of a headless Service; absent beyond CLUSTERS_LISTED_MAX or HOSTS_MAX. */
  readonly hosts?: readonly Host[];
};

/** The hub's answer to one export. */
export type ExportVerdict = {
  readonly service: string;
  readonly refusal?: string;
  readonly conflict?: Fault;
};

export type ServicesAssignment = {
  readonly imports: readonly ImportedService[];
  readonly exports: readonly ExportVerdict[];
  /** True if imports were left out for the limits. */
  readonly isTruncated?: boolean;
};

export const NOTHING_ASSIGNED: ServicesAssignment = { imports: [], exports: [] };

export const IMPORTS_MAX = 256;
export const PORTS_MAX = 32;
export const HOSTS_MAX = 32;
/** With more exporters of a name, none of them is news to the others. */
export const CLUSTERS_LISTED_MAX = 16;
export const PROPERTIES_BYTES_MAX = 4096;
const AFFINITY_SECONDS_MAX = 86_400;

export const TOO_MANY_IMPORTS: Fault = {
  reason: 'TooManyImports',
  message: `More Services are exported to this cluster than it can import (${IMPORTS_MAX}), so the newest are left out. Narrow the annotation skein.io/importing-sites of the hub's namespaces.`,
};

/** The size of a value as JSON. */
export const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));

/** `TCP/80`. Across clusters a port is known by this, not by its name. */
export const portId = ({
  protocol = 'TCP',
  port,
}: {
  readonly protocol?: string | undefined;
  readonly port: number;
}): string => `${protocol}/${port}`;

const oneOf =
  (...values: unknown[]): Shape =>
  (value) =>
    values.includes(value);
const upTo =
  (max: number): Shape =>
  (value) =>
    Number.isInteger(value) && Number(value) >= 1 && Number(value) <= max;
const textWithout =
  (problems: (text: string) => string[]): Shape =>
  (value) =>
    typeof value === 'string' && problems(value).length === 0;
const mapWithout =
  (errors: typeof validateLabels): Shape =>
  (value) =>
    isRecord(value) &&
    Object.values(value).every(isText) &&
    errors(value as Record<string, string>, '').length === 0;

const isBoolean = oneOf(true, false);
export const isDnsLabel = textWithout(dnsLabelProblems);
export const isHost = withFields({ cluster: isDnsLabel, hostname: isDnsLabel });
export const PORT_FIELDS = { protocol: oneOf('TCP', 'UDP'), port: upTo(65_535) };

export const isServiceKey: Shape = (value) => {
  const parts = typeof value === 'string' ? value.split('/') : [];
  return parts.length === 2 && parts.every(isDnsLabel);
};

const isProperties = withFields({
  type: oneOf('ClusterSetIP', 'Headless'),
  ports: listOf(
    withFields({
      ...PORT_FIELDS,
      name: optional(isDnsLabel),
      appProtocol: optional(textWithout(labelKeyProblems)),
    }),
    PORTS_MAX,
  ),
  affinitySeconds: optional(upTo(AFFINITY_SECONDS_MAX)),
  internalTrafficPolicy: optional(oneOf('Local')),
  trafficDistribution: optional(isText),
  labels: optional(mapWithout(validateLabels)),
  annotations: optional(mapWithout(validateAnnotations)),
});

const isExport = withFields({
  service: isServiceKey,
  created: (value) => typeof value === 'string' && isAmount(Date.parse(value)),
  properties: (value) => isProperties(value) && bytesOf(value) <= PROPERTIES_BYTES_MAX,
  ready: isBoolean,
  hostnames: optional(listOf(isDnsLabel, HOSTS_MAX)),
});

const isImport = withFields({
  service: isServiceKey,
  properties: isProperties,
  clusters: optional(listOf(isDnsLabel, CLUSTERS_LISTED_MAX)),
  hosts: optional(listOf(isHost, HOSTS_MAX)),
});

const isVerdict = withFields({
  service: isServiceKey,
  refusal: optional(isText),
  conflict: optional(withFields({ reason: isText, message: isText })),
});

export const SERVICES_REPORT: Section<ServicesReport> = {
  name: 'services',
  shape: withFields({
    exports: listOf(isExport, EXPORTS_MAX),
    noImports: optional(isText),
    lacksImports: optional(isBoolean),
  }),
  fault: ({ lacksImports }) => (lacksImports ? TOO_MANY_IMPORTS : undefined),
};

export const SERVICES_ASSIGNMENT: Section<ServicesAssignment> = {
  name: 'services',
  shape: withFields({
    imports: listOf(isImport, IMPORTS_MAX),
    exports: listOf(isVerdict, EXPORTS_MAX),
    isTruncated: optional(isBoolean),
  }),
};
