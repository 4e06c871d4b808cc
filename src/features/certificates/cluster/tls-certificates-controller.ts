/** Fills the TLS Secrets of Ingresses and Gateways. The reconcilers are loaded at the first use. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../agents/cluster/common/controller.ts';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import { type Trigger, untilAny } from '../../../../agents/common/until-any.ts';
import type { KindName } from '../../../client/types.ts';
import {
  CERTIFICATE_ISSUERS,
  ISSUER_ANNOTATION,
  issuerAskedBy,
  TLS_ACME_ANNOTATION,
  TLS_CERTIFICATES,
} from '../kinds/kinds.ts';

const ASKING: Omit<Trigger, 'kind'> = {
  prefilter: [TLS_ACME_ANNOTATION, ISSUER_ANNOTATION],
  holds: ({ object }) => issuerAskedBy(object) !== undefined,
};
const TRIGGERS: readonly Trigger[] = [
  { kind: CERTIFICATE_ISSUERS as KindName, holds: () => true },
  { kind: TLS_CERTIFICATES as KindName, holds: () => true },
  { kind: 'Ingress', ...ASKING },
  { kind: GATEWAY_KINDS.Gateway, ...ASKING },
  { kind: GATEWAY_KINDS.ListenerSet, ...ASKING },
];

/** Creates the controller. */
export function createTlsCertificatesController(deps: ControllerDeps): Controller {
  const names = { name: 'tls-certificates', component: 'tls-certificate-controller' };
  return controller(deps, names, async (context) => {
    await untilAny(context.client, TRIGGERS, context.signal);
    if (context.signal.aborted) return;
    const { reconcileIssuance } = await import('./reconcile-issuance.ts');
    await reconcileIssuance(context);
  });
}
