/** The servers of the AlertReceivers, for `skein doctor`. */

import type { Client } from '../../client/types.ts';
import { liveObjects, type OutsideServer } from '../../diagnostics/outbound/outside-server.ts';
import { titleOf } from '../../diagnostics/why/common/refs.ts';
import { endpointsOf, serverIn } from './cluster/endpoint.ts';
import { ALERT_RECEIVERS } from './kinds/alert-receiver.ts';

export function* outsideServers(client: Client): Iterable<OutsideServer> {
  for (const receiver of liveObjects(client, ALERT_RECEIVERS.name)) {
    const endpoints = endpointsOf(receiver.spec, client);
    if (!('alerts' in endpoints)) continue;
    for (const { url, ca, field } of [endpoints.alerts, endpoints.heartbeat ?? []].flat()) {
      // At some services, even the host name of a webhook is its secret.
      yield { title: titleOf(receiver), alias: serverIn(field), url, tls: { ca } };
    }
  }
}
