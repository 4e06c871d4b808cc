/** The kinds of the Gateway API, by the names of their definitions, as the client knows them. */

import type { ClassState } from './class-state.ts';
import type { Stored } from './conditions.ts';

export type GatewayKind = keyof typeof GATEWAY_KINDS;

/** Users may install any release of the definitions, so readers check the fields: shapes.ts. */
type Unchecked = Record<(typeof GATEWAY_KINDS)[GatewayKind], Stored>;

declare module '../../../../src/resources/declared/kind.ts' {
  interface DeclaredKinds extends Unchecked {
    [GATEWAY_KINDS.GatewayClass]: ClassState;
  }
}

export const GATEWAY_GROUP = 'gateway.networking.k8s.io';

const definitionOf = <P extends string>(plural: P) => `${plural}.${GATEWAY_GROUP}` as const;

export const GATEWAY_KINDS = {
  GatewayClass: definitionOf('gatewayclasses'),
  Gateway: definitionOf('gateways'),
  ListenerSet: definitionOf('listenersets'),
  HTTPRoute: definitionOf('httproutes'),
  GRPCRoute: definitionOf('grpcroutes'),
  TLSRoute: definitionOf('tlsroutes'),
  TCPRoute: definitionOf('tcproutes'),
  UDPRoute: definitionOf('udproutes'),
  ReferenceGrant: definitionOf('referencegrants'),
  BackendTLSPolicy: definitionOf('backendtlspolicies'),
} as const;
