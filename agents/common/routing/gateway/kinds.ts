/** The kinds of the Gateway API, by the names of their definitions, as the client knows them. */

import type { KindName } from '../../../../src/client/types.ts';

export const GATEWAY_GROUP = 'gateway.networking.k8s.io';

const definitionOf = (plural: string) => `${plural}.${GATEWAY_GROUP}` as KindName;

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
