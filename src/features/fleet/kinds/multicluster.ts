/** The kinds ServiceExport and ServiceImport (KEP-1645), with the fields of mcs-api 0.5. Pure. */

import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Written,
} from '../../../resources/declared/kind.ts';
import {
  about,
  choice,
  int32,
  keyedBy,
  list,
  map,
  object,
  text,
} from '../../../resources/declared/schema.ts';
import { FULL_CONDITIONS } from './conditions.ts';

export type ServiceExport = Written<typeof SERVICE_EXPORTS>;
export type ServiceImport = Written<typeof SERVICE_IMPORTS> & { readonly spec: object };

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [SERVICE_EXPORTS.name]: ServiceExport;
    [SERVICE_IMPORTS.name]: ServiceImport;
  }
}

const SERVED = { version: 'v1beta1', olderVersion: 'v1alpha1', scope: 'Namespaced' } as const;

const conditions = keyedBy('type', FULL_CONDITIONS);

const column = (name: string, jsonPath: string) => ({ name, type: 'string', jsonPath });
const conditionPath = (type: string) => `.status.conditions[?(@.type=="${type}")]`;
const conditionColumn = (type: string) => column(type, `${conditionPath(type)}.status`);
const MESSAGE_COLUMN = { ...column('Message', `${conditionPath('Ready')}.message`), priority: 1 };

export const SERVICE_EXPORTS = declareCustomKind({
  ...SERVED,
  name: 'serviceexports.multicluster.x-k8s.io',
  kind: 'ServiceExport',
  shortNames: ['svcex', 'svcexport'],
  columns: [...['Valid', 'Ready', 'Conflict'].map(conditionColumn), AGE_COLUMN, MESSAGE_COLUMN],
  schema: rootSchema('Offers the Service of the same name to the other clusters of the fleet.', {
    spec: object({
      exportedLabels: about('Labels for the ServiceImports.', map(text())),
      exportedAnnotations: about('Annotations for the ServiceImports.', map(text())),
    }),
    status: object({ conditions }),
  }),
});

export const SERVICE_IMPORTS = declareCustomKind({
  ...SERVED,
  name: 'serviceimports.multicluster.x-k8s.io',
  kind: 'ServiceImport',
  shortNames: ['svcim', 'svcimport'],
  columns: [
    column('Type', '.spec.type'),
    column('IP', '.spec.ips'),
    conditionColumn('Ready'),
    AGE_COLUMN,
    MESSAGE_COLUMN,
  ],
  schema: rootSchema('A name under svc.clusterset.local. Skein makes it from ServiceExports.', {
    spec: object({
      'type!': choice('ClusterSetIP', 'Headless'),
      'ports!': list(
        object({ name: text(), protocol: text(), appProtocol: text(), 'port!': int32() }),
      ),
      ips: about('The addresses of the name in this cluster.', list(text(), 2)),
      ipFamilies: list(text(), 2),
      sessionAffinity: text(),
      sessionAffinityConfig: object({ clientIP: object({ timeoutSeconds: int32() }) }),
      internalTrafficPolicy: text(),
      trafficDistribution: text(),
    }),
    status: object({
      clusters: about(
        'The exporting clusters, unless they are many.',
        keyedBy('cluster', list(object({ 'cluster!': text() }))),
      ),
      conditions,
    }),
  }),
});
