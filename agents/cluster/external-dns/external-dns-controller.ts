/**
 * Publishes hostnames in a DNS server outside the cluster. The reconciler's code is loaded only
 * once the Secret that configures it exists.
 */

import { formatKey } from '../../../src/client/keys.ts';
import type { Client } from '../../../src/client/types.ts';
import { abortableWait } from '../../../src/lib/async.ts';
import { type Controller, type ControllerDeps, controller } from '../common/controller.ts';
import type { ExternalDnsOptions } from './reconcile-zones.ts';

/** Not `external-dns`: Helm charts of external-dns use that name. */
export const EXTERNAL_DNS_SECRET = { namespace: 'kube-system', name: 'skein-external-dns' };

/** Creates the external DNS controller. */
export function createExternalDnsController(
  deps: ControllerDeps,
  options: ExternalDnsOptions = {},
): Controller {
  return controller(
    deps,
    { name: 'external-dns', component: 'external-dns-controller' },
    async (context) => {
      await untilConfigured(context.client, context.signal);
      const { reconcileZones } = await import('./reconcile-zones.ts');
      await reconcileZones(context, EXTERNAL_DNS_SECRET, options);
    },
  );
}

async function untilConfigured(client: Client, signal: AbortSignal): Promise<void> {
  const secrets = client.informer('Secret');
  if (secrets.get(EXTERNAL_DNS_SECRET) !== undefined) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const unsubscribe = secrets.subscribe(
    ({ key }) => formatKey(key) === formatKey(EXTERNAL_DNS_SECRET) && resolve(),
    undefined,
    { changesOnly: true },
  );
  await abortableWait(promise, signal).finally(unsubscribe);
}
