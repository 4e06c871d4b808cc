/** What sites and their hub tell each other about Services, and a site's say in it. */

import { about, choice, orElse } from '../../../resources/apiextensions/schema-builders.ts';

export const SERVICE_SHARING = ['ImportAndExport', 'Import', 'Export', 'None'] as const;
/** `spec.services` of a Hub. */
export type ServiceSharing = (typeof SERVICE_SHARING)[number];

export type SharedPort = {
  readonly name?: string;
  readonly protocol: 'TCP' | 'UDP';
  readonly port: number;
  readonly appProtocol?: string;
};

/** What the exports of one name should agree on. An absent field has the default of a Service. */
export type ServiceProperties = {
  readonly type: 'ClusterSetIP' | 'Headless';
  readonly ports: readonly SharedPort[];
  /** Present with `sessionAffinity: ClientIP`. */
  readonly affinitySeconds?: number;
  readonly internalTrafficPolicy?: 'Local';
  readonly trafficDistribution?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
};

export type ExportedService = {
  /** `namespace/name`. */
  readonly service: string;
  /** The creationTimestamp of the ServiceExport. */
  readonly created: string;
  readonly properties: ServiceProperties;
  /** True if it has a ready endpoint. */
  readonly ready: boolean;
  /** Of the ready pods of a headless Service. */
  readonly hostnames?: readonly string[];
};

/** `status.services` of a Site. */
export type ServicesReport = {
  readonly exports: readonly ExportedService[];
  /** Why the site imports nothing, if so. */
  readonly noImports?: string;
  /** True if the hub has left out imports for the limits. */
  readonly lacksImports?: boolean;
};

/** Of one cluster. */
export const EXPORTS_MAX = 64;

export const SERVICE_SHARING_SCHEMA = about(
  'Whether this site uses the Services that others export, and may export its own.',
  orElse('ImportAndExport', choice(...SERVICE_SHARING)),
);
