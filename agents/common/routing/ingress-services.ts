/**
 * The contract between the ingress controller and the nodes' proxies. The controller writes each
 * ingress Service, whose `targetPort`s say where proxies listen. A node reports the ports on which
 * its proxy listens, and becomes an endpoint of the ingress Services whose ports it has.
 */

import { jsonOrUndefined } from '../../../src/lib/json-or-undefined.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

export { INGRESS_CONTROLLER } from '../../../src/resources/networking/ingress-class.ts';

/** `spec.controllerName` of GatewayClasses. */
export const GATEWAY_CONTROLLER = 'skein.io/gateway';
/** The name of the built-in IngressClass and GatewayClass. */
export const CLASS_NAME = 'skein';
/** The ingress Service of Ingresses, and of Gateways without an address of their own. */
export const SHARED_INGRESS_SERVICE = { namespace: 'kube-system', name: 'skein-ingress' } as const;
/** The `targetPort`s of all ingress Services: below node ports and ephemeral ports. */
export const PROXY_PORTS = { first: 28_000, last: 29_999 } as const;
/** A Node's `ProxyReport`, as JSON. Empty while idle; absent with `--ingress off`. */
export const PROXY_ANNOTATION = 'skein.io/ingress-proxy';

/** Why a proxy that is needed does not run. */
export const PROXY_FAILURES = ['not-installed', 'start-failed'] as const;

export type ProxyReport = {
  /** At most one of each family. */
  readonly addresses: readonly string[];
  readonly ports: readonly number[];
  /** The uid that the proxy runs as. NetworkPolicies recognize the proxy's connections by it. */
  readonly uid?: number;
  /** Absent while the proxy is idle, starts or runs. */
  readonly failure?: (typeof PROXY_FAILURES)[number];
};

/**
 * Returns the fields of a Node's report without validating them: an empty object if the report is
 * damaged, undefined if it is absent.
 */
export function parseReport({
  metadata,
}: KubeObject): Partial<Record<keyof ProxyReport, unknown>> | undefined {
  const text = metadata.annotations?.[PROXY_ANNOTATION];
  // The node rewrites a damaged annotation.
  return text === undefined ? undefined : { ...(jsonOrUndefined(text) as object) };
}
