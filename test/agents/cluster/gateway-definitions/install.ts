/** Definitions of the Gateway API for tests: the built-in ones, and a user's. */

import { definitionOf } from '../../../../agents/cluster/gateway-definitions/definitions/index.ts';
import {
  GATEWAY_KINDS,
  type GatewayKind,
} from '../../../../agents/common/routing/gateway/kinds.ts';
import type { Client } from '../../../../src/client/types.ts';
import { PREINSTALLED_LABEL } from '../../../../src/resources/apiextensions/preinstalled.ts';
import type { CustomResourceDefinition } from '../../../../src/resources/generated/kinds.ts';

export const ALL_GATEWAY_KINDS = Object.keys(GATEWAY_KINDS) as GatewayKind[];

/** Creates the definitions of some kinds; default: of all. */
export async function installGatewayDefinitions(
  client: Client,
  kinds: readonly GatewayKind[] = ALL_GATEWAY_KINDS,
): Promise<void> {
  for (const kind of kinds) await client.create('CustomResourceDefinition', definitionOf(kind));
}

/** A definition as another release has it: with one version, and any fields. */
export function foreignDefinition(
  name: string,
  version: string,
  label?: string,
): CustomResourceDefinition {
  const kind = ALL_GATEWAY_KINDS.find((one) => GATEWAY_KINDS[one] === name) ?? 'Gateway';
  const { metadata, spec, ...rest } = definitionOf(kind);
  const openAPIV3Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const annotations = {
    'api-approved.kubernetes.io': 'https://example.com/approval',
    'gateway.networking.k8s.io/bundle-version': 'v1.2.1',
    'gateway.networking.k8s.io/channel': 'experimental',
  };
  const served = { served: true, storage: true, subresources: { status: {} } };
  const versions = [{ name: version, ...served, schema: { openAPIV3Schema } }];
  return {
    ...rest,
    metadata: { name, annotations, ...(label && { labels: { [PREINSTALLED_LABEL]: label } }) },
    spec: { ...spec, versions },
  };
}
