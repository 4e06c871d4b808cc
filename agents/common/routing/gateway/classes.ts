/** Accepts the GatewayClasses that name this controller. */

import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { GATEWAY_CONTROLLER } from '../ingress-services.ts';
import { fieldOf, holds, mergeConditions, Problem } from './conditions.ts';
import type { Objects } from './objects.ts';

/** By name. A class with a problem is not accepted, nor are its Gateways. */
export type Classes = ReadonlyMap<unknown, Problem | undefined>;

/** The conformance suite's names, in the ascending order that the status requires. */
export const SUPPORTED_FEATURES: readonly string[] = [
  'BackendTLSPolicy',
  'GRPCRoute',
  'GRPCRouteNamedRouteRule',
  'Gateway',
  'GatewayAddressEmpty',
  'GatewayBackendClientCertificate',
  'GatewayFrontendClientCertificateValidation',
  'GatewayFrontendClientCertificateValidationInsecureFallback',
  'GatewayHTTPListenerIsolation',
  'GatewayHTTPSListenerDetectMisdirectedRequests',
  'GatewayInfrastructurePropagation',
  'GatewayPort8080',
  'GatewayStaticAddresses',
  'HTTPRoute',
  'HTTPRoute303RedirectStatusCode',
  'HTTPRoute307RedirectStatusCode',
  'HTTPRoute308RedirectStatusCode',
  'HTTPRouteBackendProtocolH2C',
  'HTTPRouteBackendProtocolWebSocket',
  'HTTPRouteBackendRequestHeaderModification',
  'HTTPRouteBackendRequestRedirect',
  'HTTPRouteBackendTimeout',
  'HTTPRouteBackendURLRewrite',
  'HTTPRouteCORS',
  'HTTPRouteDestinationPortMatching',
  'HTTPRouteHostRewrite',
  'HTTPRouteMethodMatching',
  'HTTPRouteNamedRouteRule',
  'HTTPRouteParentRefPort',
  'HTTPRoutePathRedirect',
  'HTTPRoutePathRewrite',
  'HTTPRoutePortRedirect',
  'HTTPRouteQueryParamMatching',
  'HTTPRouteRequestMirror',
  'HTTPRouteRequestMultipleMirrors',
  'HTTPRouteRequestPercentageMirror',
  'HTTPRouteRequestTimeout',
  'HTTPRouteResponseHeaderModification',
  'HTTPRouteRetry',
  'HTTPRouteSchemeRedirect',
  'ListenerSet',
  'ReferenceGrant',
  'TCPRoute',
  'TLSRoute',
  'TLSRouteModeMixed',
  'TLSRouteModeTerminate',
  'UDPRoute',
];

const NO_PARAMETERS = new Problem(
  'InvalidParameters',
  'spec.parametersRef is not supported: this controller has no parameters. Remove it.',
);

/** Returns the GatewayClasses that name this controller, and sets their statuses. */
export function* readClasses(objects: Objects): Steps<Classes> {
  const classes = new Map<string, Problem | undefined>();
  for (const { kind, object } of yield* objects.oldestFirst('GatewayClass')) {
    if (fieldOf(object.spec, 'controllerName') !== GATEWAY_CONTROLLER) continue;
    const problem = fieldOf(object.spec, 'parametersRef') ? NO_PARAMETERS : undefined;
    classes.set(object.metadata.name, problem);
    objects.setStatus(kind, object, {
      conditions: mergeConditions(object, object.status, [holds('Accepted', problem)]),
      supportedFeatures: SUPPORTED_FEATURES.map((name) => ({ name })),
    });
    yield;
  }
  return classes;
}
