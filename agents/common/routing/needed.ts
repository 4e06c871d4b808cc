/** Tells when a cluster begins to use Ingresses or Gateways. Their code is loaded only then. */

import type { Client } from '../../../src/client/types.ts';
import { type Trigger, untilAny } from '../until-any.ts';
import { type ClassState, isPendingClass, isPreinstalledClass } from './gateway/class-state.ts';
import { GATEWAY_KINDS } from './gateway/kinds.ts';
import {
  GATEWAY_CONTROLLER,
  PROXY_ANNOTATION,
  SHARED_INGRESS_SERVICE,
} from './ingress-services.ts';

const ROUTING: readonly Trigger[] = [
  { kind: 'Ingress', holds: () => true },
  { kind: GATEWAY_KINDS.Gateway, holds: () => true },
  {
    kind: 'Service',
    prefilter: [SHARED_INGRESS_SERVICE.name],
    holds: ({ key }) => key.namespace === SHARED_INGRESS_SERVICE.namespace,
  },
];

const PENDING_CLASS: Trigger = {
  kind: GATEWAY_KINDS.GatewayClass,
  prefilter: [GATEWAY_CONTROLLER],
  holds: ({ object }) =>
    isPendingClass(object as ClassState) && !isPreinstalledClass(object as ClassState),
};

/** Resolves once there may be something to serve, or the signal fires. */
export const untilProxyNeeded = (client: Client, signal: AbortSignal): Promise<void> =>
  untilAny(client, ROUTING, signal);

/** Like `untilProxyNeeded`, but also resolves for a GatewayClass that waits for its status. */
export const untilRoutingNeeded = (client: Client, signal: AbortSignal): Promise<void> =>
  untilAny(client, [...ROUTING, PENDING_CLASS], signal);

/**
 * Resolves once a node runs without `--ingress off`, or the signal fires. Controllers wait for it,
 * so that the flag's effect does not depend on which node leads.
 */
export function untilIngressEnabled(client: Client, signal: AbortSignal): Promise<void> {
  const holds: Trigger['holds'] = ({ object }) =>
    object.metadata.annotations?.[PROXY_ANNOTATION] !== undefined;
  return untilAny(client, [{ kind: 'Node', holds }], signal);
}
