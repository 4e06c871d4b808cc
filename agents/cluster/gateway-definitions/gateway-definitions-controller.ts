/** Installs the definitions of the Gateway API and the GatewayClass `skein`, unless they exist. */

import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { isEstablished } from '../../../src/resources/apiextensions/names.ts';
import { PREINSTALLED_LABEL } from '../../../src/resources/apiextensions/preinstalled.ts';
import type { KindLoaders } from '../../../src/resources/declared/kind.ts';
import { API_SERVER } from '../../common/identity.ts';
import { isPendingClass, isPreinstalledClass } from '../../common/routing/gateway/class-state.ts';
import { GATEWAY_KINDS, type GatewayKind } from '../../common/routing/gateway/kinds.ts';
import { CLASS_NAME, GATEWAY_CONTROLLER } from '../../common/routing/ingress-services.ts';
import { untilIngressEnabled } from '../../common/routing/needed.ts';
import { createUnlessPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { type PreinstallOptions, preinstall, storedApiVersion } from '../common/preinstall.ts';

/**
 * Increase with each change of `definitions/`. A leader replaces only installed definitions that
 * have a lower revision.
 */
export const REVISION = 1;

const NAME = 'gateway-definitions';

const KINDS: KindLoaders = Object.fromEntries(
  Object.entries(GATEWAY_KINDS).map(([kind, name]) => [
    name,
    async () => {
      const { definitionOf } = await import('./definitions/index.ts');
      return { definition: () => definitionOf(kind as GatewayKind) };
    },
  ]),
);

/** Creates the controller. */
export function createGatewayDefinitionsController(
  deps: ControllerDeps,
  options: PreinstallOptions = {},
) {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    await untilIngressEnabled(context.client, context.signal);
    await preinstall(context, {
      ...options,
      name: NAME,
      revision: REVISION,
      kinds: KINDS,
      object: {
        kind: GATEWAY_KINDS.GatewayClass,
        name: CLASS_NAME,
        ensure: () => ensureClass(context),
      },
    });
  });
}

/** Makes at most one write. The event of that write triggers the next call. */
async function ensureClass({ client, clock }: ControllerContext): Promise<void> {
  const kind = GATEWAY_KINDS.GatewayClass;
  const outline = client.definitionOutlines().get({ name: kind });
  if (outline === undefined || !isEstablished(outline)) return;
  if (outline.metadata.deletionTimestamp !== undefined) return;
  const present = client.informer(kind).get({ name: CLASS_NAME });
  if (present === undefined) {
    await createUnlessPresent(client, kind, {
      apiVersion: storedApiVersion(client, kind),
      kind: 'GatewayClass',
      metadata: { name: CLASS_NAME, labels: { [PREINSTALLED_LABEL]: String(REVISION) } },
      spec: { controllerName: GATEWAY_CONTROLLER, description: "Skein's built-in proxy" },
    });
  } else if (isPreinstalledClass(present) && isPendingClass(present)) {
    // The ingress controller would write the same, but only after loading all of its code.
    const { SUPPORTED_FEATURES } = await import('../../common/routing/gateway/classes.ts');
    const accepted = { type: 'Accepted', status: 'True', reason: 'Accepted', message: '' };
    const lastTransitionTime = isoSeconds(clock.nowMs());
    const status = {
      conditions: [{ ...accepted, observedGeneration: 1, lastTransitionTime }],
      supportedFeatures: SUPPORTED_FEATURES.map((name) => ({ name })),
    };
    await client.updateStatus(kind, { ...present, status });
  }
}
