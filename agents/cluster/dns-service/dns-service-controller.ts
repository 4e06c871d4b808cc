/** Creates the Service kube-dns in kube-system whenever it is missing. */

import { ApiError } from '../../../src/client/errors.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { formatIp, parseRange } from '../../../src/lib/ip.ts';
import { DNS_SERVICE, dnsService } from '../../../src/resources/core/dns-service.ts';
import { API_SERVER } from '../../common/identity.ts';
import { type Controller, type ControllerDeps, controller } from '../common/controller.ts';

export type DnsServiceOptions = { readonly serviceCidrs: readonly string[] };

const NAME = 'dns-service';
/** The customary address: 10.96.0.10 of 10.96.0.0/16. */
const ADDRESS_OFFSET = 10n;

/** Creates the controller of the Service kube-dns. */
export function createDnsServiceController(
  deps: ControllerDeps,
  { serviceCidrs }: DnsServiceOptions,
): Controller {
  const clusterIps = serviceCidrs
    .flatMap((cidr) => parseRange(cidr) ?? [])
    .map(({ family, first }) => formatIp(family, first + ADDRESS_OFFSET));
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        {
          kind: 'Service',
          since: 'now',
          keys: () => ['all'],
          filter: ({ key }) => key.name === DNS_SERVICE.name,
        },
        {
          kind: 'Namespace',
          since: 'now',
          keys: () => ['all'],
          filter: ({ key }) => key.name === DNS_SERVICE.namespace,
        },
      ],
      reconcile: () => reconcile(context.client, clusterIps),
    });
    reconciler.add('all');
    await reconciler.stopped;
  });
}

async function reconcile(client: Client, clusterIps: readonly string[]): Promise<ReconcileResult> {
  if (!client.informer('Namespace').get({ name: DNS_SERVICE.namespace })) return { kind: 'done' };
  if (client.informer('Service').get(DNS_SERVICE)) return { kind: 'done' };
  try {
    await client.create('Service', dnsService(clusterIps));
  } catch (error) {
    // Another Service has the customary address. Any free address will do, because pods'
    // resolv.conf does not contain this Service's address.
    if (!(error instanceof ApiError && error.status.reason === 'Invalid')) throw error;
    await client.create('Service', dnsService([]));
  }
  return { kind: 'done' };
}
