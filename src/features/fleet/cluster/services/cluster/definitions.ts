/** The definitions of ServiceExport and ServiceImport, with the fields of mcs-api 0.5. */

import type { CustomResourceDefinition } from '../../../../../../agents/common/kinds.ts';
import { CONDITIONS_SCHEMA } from '../../../../../resources/apiextensions/condition-schema.ts';
import { AGE_COLUMN, rootSchema } from '../../../../../resources/apiextensions/own-definition.ts';
import {
  about,
  choice,
  int32,
  keyedBy,
  list,
  map,
  object,
} from '../../../../../resources/apiextensions/schema-builders.ts';
import {
  MULTICLUSTER_GROUP,
  MULTICLUSTER_KINDS,
} from '../../../../../resources/networking/multicluster.ts';

const string = { type: 'string' };
const conditions = keyedBy('type', CONDITIONS_SCHEMA);

const column = (name: string, jsonPath: string) => ({ name, type: 'string', jsonPath });
const conditionPath = (type: string) => `.status.conditions[?(@.type=="${type}")]`;
const conditionColumn = (type: string) => column(type, `${conditionPath(type)}.status`);
const MESSAGE_COLUMN = { ...column('Message', `${conditionPath('Ready')}.message`), priority: 1 };

const KINDS = {
  ServiceExport: {
    shortNames: ['svcex', 'svcexport'],
    columns: ['Valid', 'Ready', 'Conflict'].map(conditionColumn),
    schema: rootSchema('Offers the Service of the same name to the other clusters of the fleet.', {
      spec: object({
        exportedLabels: about('Labels for the ServiceImports.', map(string)),
        exportedAnnotations: about('Annotations for the ServiceImports.', map(string)),
      }),
      status: object({ conditions }),
    }),
  },
  ServiceImport: {
    shortNames: ['svcim', 'svcimport'],
    columns: [column('Type', '.spec.type'), column('IP', '.spec.ips'), conditionColumn('Ready')],
    schema: rootSchema('A name under svc.clusterset.local. Skein makes it from ServiceExports.', {
      spec: object({
        'type!': choice('ClusterSetIP', 'Headless'),
        'ports!': list(
          object({ name: string, protocol: string, appProtocol: string, 'port!': int32() }),
        ),
        ips: about('The addresses of the name in this cluster.', list(string, 2)),
        ipFamilies: list(string, 2),
        sessionAffinity: string,
        sessionAffinityConfig: object({ clientIP: object({ timeoutSeconds: int32() }) }),
        internalTrafficPolicy: string,
        trafficDistribution: string,
      }),
      status: object({
        clusters: about(
          'The exporting clusters, unless they are many.',
          keyedBy('cluster', list(object({ 'cluster!': string }))),
        ),
        conditions,
      }),
    }),
  },
};

/** The result must not be modified: it shares its schemas. */
export function definitionOf(kind: keyof typeof KINDS): CustomResourceDefinition {
  const { shortNames, columns, schema } = KINDS[kind];
  const versions = ['v1alpha1', 'v1beta1'].map((name) => ({
    name,
    served: true,
    storage: name === 'v1beta1',
    additionalPrinterColumns: [...columns, AGE_COLUMN, MESSAGE_COLUMN],
    schema: { openAPIV3Schema: schema },
    subresources: { status: {} },
  }));
  const names = { kind, plural: `${kind.toLowerCase()}s`, shortNames };
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: MULTICLUSTER_KINDS[kind] },
    spec: { group: MULTICLUSTER_GROUP, scope: 'Namespaced', names, versions },
  };
}
