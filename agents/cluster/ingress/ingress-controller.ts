/** Creates the IngressClass. The rest of the controller is loaded with the first Ingress or Gateway. */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import { DEFAULT_CLASS_ANNOTATION } from '../../../src/resources/networking/ingress-class.ts';
import { CLASS_NAME, INGRESS_CONTROLLER } from '../../common/routing/ingress-services.ts';
import { untilIngressEnabled, untilRoutingNeeded } from '../../common/routing/needed.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../common/controller.ts';

const DEFAULT_CLASS = { [DEFAULT_CLASS_ANNOTATION]: 'true' };

/** Creates the controller of Ingresses and Gateways. */
export function createIngressController(deps: ControllerDeps): Controller {
  return controller(deps, { name: 'ingress', component: 'ingress-controller' }, async (context) => {
    await untilIngressEnabled(context.client, context.signal);
    if (context.signal.aborted) return;
    await Promise.all([keepClass(context), routeOnceNeeded(context)]);
  });
}

async function routeOnceNeeded(context: ControllerContext): Promise<void> {
  await untilRoutingNeeded(context.client, context.signal);
  if (context.signal.aborted) return;
  const { reconcileRouting } = await import('./reconcile-routing.ts');
  await reconcileRouting(context);
}

function keepClass(context: ControllerContext): Promise<void> {
  const reconciler = runReconciler({
    ...context,
    name: 'ingress-class',
    watches: [{ kind: 'IngressClass', keys: () => [CLASS_NAME] }],
    async reconcile() {
      await createClass(context.client);
      return { kind: 'done' };
    },
  });
  reconciler.add(CLASS_NAME);
  return reconciler.stopped;
}

/**
 * Creates the IngressClass. It becomes the default only if no other class exists, because an
 * upgrade must not change who serves Ingresses.
 */
async function createClass(client: Client): Promise<void> {
  const classes = client.informer('IngressClass').keys().toArray();
  if (classes.some(({ name }) => name === CLASS_NAME)) return;
  await client.create('IngressClass', {
    metadata: { name: CLASS_NAME, ...(classes.length === 0 && { annotations: DEFAULT_CLASS }) },
    spec: { controller: INGRESS_CONTROLLER },
  });
}
