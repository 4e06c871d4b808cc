/** What sites and their hub tell each other about Services. Pure. */

import * as v from 'valibot';
import { type Infer, listOf, recordOf } from '../../../lib/schema.ts';
import {
  validateAnnotations,
  validateLabels,
} from '../../../resources/common/metadata-validation.ts';
import { dnsLabelProblems, labelKeyProblems } from '../../../resources/common/names-validation.ts';
import { choice, integer } from '../../../resources/declared/schema.ts';
import { bytesOf, type Fault, type Section } from './messages.ts';

export type SharedPort = Infer<typeof PORT>;
/** What the exports of one name should agree on. An absent field has the default of a Service. */
export type ServiceProperties = Infer<typeof PROPERTIES>;
export type ExportedService = Infer<typeof EXPORT>;
/** `status.services` of a Site. */
export type ServicesReport = Infer<typeof REPORT>;
/** A pod of a headless Service. */
export type Host = Infer<typeof HOST>;
/**
 * An import leaves out readiness and connection state, so that changes of those need not be sent to
 * the importing sites.
 */
export type ImportedService = Infer<typeof IMPORT>;
/** The hub's answer to one export. */
export type ExportVerdict = Infer<typeof VERDICT>;
export type ServicesAssignment = Infer<typeof ASSIGNMENT>;

export const NOTHING_ASSIGNED: ServicesAssignment = { imports: [], exports: [] };

/** The limits on exports and imports are for each cluster. */
export const EXPORTS_MAX = 64;
export const IMPORTS_MAX = 256;
export const PORTS_MAX = 32;
export const HOSTS_MAX = 32;
/**
 * If more clusters than this export one Service, its import lists none of them. The importers then
 * need no update when an exporter comes or goes.
 */
export const CLUSTERS_LISTED_MAX = 16;
export const PROPERTIES_BYTES_MAX = 4096;
const AFFINITY_SECONDS_MAX = 86_400;

export const TOO_MANY_IMPORTS: Fault = {
  reason: 'TooManyImports',
  message: `More Services are exported to this cluster than it can import (${IMPORTS_MAX}), so the newest are left out. Narrow the annotation skein.io/importing-sites of the hub's namespaces.`,
};

/** Such as `TCP/80`. Across clusters a port is identified by protocol and number, not by name. */
export const portId = ({
  protocol = 'TCP',
  port,
}: {
  readonly protocol?: string | undefined;
  readonly port: number;
}): string => `${protocol}/${port}`;

const textWithout = (problems: (text: string) => string[]) =>
  v.pipe(
    v.string(),
    v.check((value) => problems(value).length === 0),
  );
const mapWithout = (errors: typeof validateLabels) =>
  v.pipe(
    recordOf(v.string()),
    v.check((value) => errors(value, '').length === 0),
  );

export const DNS_LABEL = textWithout(dnsLabelProblems);
export const HOST = v.object({ cluster: DNS_LABEL, hostname: DNS_LABEL });
export const PORT_FIELDS = { protocol: choice('TCP', 'UDP'), port: integer(1, 65_535) };

/** `namespace/name`. */
export const SERVICE_KEY = v.pipe(
  v.string(),
  v.check((key) => {
    const parts = key.split('/');
    return parts.length === 2 && parts.every((part) => v.is(DNS_LABEL, part));
  }),
);

const PORT = v.object({
  ...PORT_FIELDS,
  name: v.optional(DNS_LABEL),
  appProtocol: v.optional(textWithout(labelKeyProblems)),
});

const PROPERTIES = v.object({
  type: choice('ClusterSetIP', 'Headless'),
  ports: listOf(PORT, PORTS_MAX),
  /** Present with `sessionAffinity: ClientIP`. */
  affinitySeconds: v.optional(integer(1, AFFINITY_SECONDS_MAX)),
  internalTrafficPolicy: v.optional(v.literal('Local')),
  trafficDistribution: v.optional(v.string()),
  labels: v.optional(mapWithout(validateLabels)),
  annotations: v.optional(mapWithout(validateAnnotations)),
});

const EXPORT = v.object({
  service: SERVICE_KEY,
  /** The creationTimestamp of the ServiceExport. */
  created: v.pipe(
    v.string(),
    v.check((time) => Date.parse(time) >= 0),
  ),
  /** The size includes unknown fields, which `v.object` would leave out of its result. */
  properties: v.custom<ServiceProperties>(
    (value) => v.is(PROPERTIES, value) && bytesOf(value) <= PROPERTIES_BYTES_MAX,
  ),
  /** True if it has a ready endpoint. */
  ready: v.boolean(),
  /** The hostnames of the ready pods of a headless Service. */
  hostnames: v.optional(listOf(DNS_LABEL, HOSTS_MAX)),
});

const REPORT = v.object({
  exports: listOf(EXPORT, EXPORTS_MAX),
  /** Why the site imports nothing, if so. */
  noImports: v.optional(v.string()),
  /** True if the hub has left out some imports to stay within the limits. */
  lacksImports: v.optional(v.boolean()),
});

const IMPORT = v.object({
  service: SERVICE_KEY,
  properties: PROPERTIES,
  /** The exporting clusters. Absent if there are more than CLUSTERS_LISTED_MAX. */
  clusters: v.optional(listOf(DNS_LABEL, CLUSTERS_LISTED_MAX)),
  /** The pods of a headless Service. Absent beyond CLUSTERS_LISTED_MAX or HOSTS_MAX. */
  hosts: v.optional(listOf(HOST, HOSTS_MAX)),
});

const VERDICT = v.object({
  service: SERVICE_KEY,
  refusal: v.optional(v.string()),
  conflict: v.optional(v.object({ reason: v.string(), message: v.string() })),
});

const ASSIGNMENT = v.object({
  imports: listOf(IMPORT, IMPORTS_MAX),
  exports: listOf(VERDICT, EXPORTS_MAX),
  /** True if some imports were left out to stay within the limits. */
  isTruncated: v.optional(v.boolean()),
});

export const SERVICES_REPORT: Section<ServicesReport> = {
  name: 'services',
  schema: REPORT,
  fault: ({ lacksImports }) => (lacksImports ? TOO_MANY_IMPORTS : undefined),
};

export const SERVICES_ASSIGNMENT: Section<ServicesAssignment> = {
  name: 'services',
  schema: ASSIGNMENT,
};
