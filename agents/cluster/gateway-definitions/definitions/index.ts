/**
 * The CustomResourceDefinitions of the Gateway API's standard channel, written from its
 * specification. Raise `REVISION` of the controller with every change in this folder.
 */

import { AGE_COLUMN, rootSchema } from '../../../../src/resources/declared/kind.ts';
import { type Fields, type Schema, toOpenApi } from '../../../../src/resources/declared/schema.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
} from '../../../common/kinds.ts';
import {
  GATEWAY_GROUP,
  GATEWAY_KINDS,
  type GatewayKind,
} from '../../../common/routing/gateway/kinds.ts';
import * as gateways from './gateways.ts';
import * as policies from './policies.ts';
import * as routes from './routes.ts';
import type { KindSchema } from './shared.ts';

const ANNOTATIONS = {
  'api-approved.kubernetes.io': 'https://github.com/kubernetes-sigs/gateway-api/pull/4530',
  [`${GATEWAY_GROUP}/bundle-version`]: 'v1.6.3',
  [`${GATEWAY_GROUP}/channel`]: 'standard',
};

const SCHEMAS: Readonly<Record<GatewayKind, KindSchema>> = { ...gateways, ...routes, ...policies };

/** The definition of a kind. It shares its parts with others, and must not be modified. */
export function definitionOf(kind: GatewayKind): CustomResourceDefinition {
  const name = GATEWAY_KINDS[kind];
  const { isClusterScoped, shortName, labels, specs } = SCHEMAS[kind];
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name, annotations: ANNOTATIONS, ...(labels && { labels }) },
    spec: {
      group: GATEWAY_GROUP,
      scope: isClusterScoped ? 'Cluster' : 'Namespaced',
      names: {
        kind,
        plural: name.slice(0, name.indexOf('.')),
        categories: ['gateway-api'],
        ...(shortName && { shortNames: [shortName] }),
      },
      versions: Object.entries(specs).map(([version, spec]) => versionOf(kind, version, spec)),
    },
  };
}

function versionOf(kind: GatewayKind, name: string, spec: Schema): CustomResourceDefinitionVersion {
  const { description, columns = [AGE_COLUMN], storageVersion = 'v1', status } = SCHEMAS[kind];
  const root = rootSchema<Fields>(description, { 'spec!': spec, ...(status && { status }) });
  return {
    name,
    served: true,
    storage: name === storageVersion,
    ...(name.includes('alpha') && {
      deprecated: true,
      deprecationWarning: `${GATEWAY_GROUP}/${name} ${kind} is deprecated; use v1`,
    }),
    additionalPrinterColumns: [...columns],
    schema: { openAPIV3Schema: toOpenApi(root) },
    subresources: status ? { status: {} } : {},
  };
}
