/** Fills the TLS Secrets of Ingresses and Gateways. The reconcilers are loaded at the first use. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../agents/cluster/common/controller.ts';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import {
  ISSUER_ANNOTATION,
  issuerAskedBy,
  TLS_ACME_ANNOTATION,
} from '../../../../agents/common/routing/issuance/names.ts';
import type { Trigger } from '../../../../agents/common/until-any.ts';
import { anyOf, onFirstUse } from '../../../extension/first-use.ts';

const ASKING: Omit<Trigger, 'kind'> = {
  prefilter: [TLS_ACME_ANNOTATION, ISSUER_ANNOTATION],
  holds: ({ object }) => issuerAskedBy(object) !== undefined,
};
const TRIGGERS: readonly Trigger[] = [
  ...anyOf('certificateissuers.skein.io', 'tlscertificates.skein.io'),
  { kind: 'Ingress', ...ASKING },
  { kind: GATEWAY_KINDS.Gateway, ...ASKING },
  { kind: GATEWAY_KINDS.ListenerSet, ...ASKING },
];

export function createTlsCertificatesController(deps: ControllerDeps): Controller {
  const names = { name: 'tls-certificates', component: 'tls-certificate-controller' };
  const run = onFirstUse(TRIGGERS, async (context) =>
    (await import('./reconcile-issuance.ts')).reconcileIssuance(context),
  );
  return controller(deps, names, run);
}
