/** The smallest site whose paths are probed: a Deployment behind an Ingress, and an AlertReceiver. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { loadLab } from '../../../src/lab/state.ts';
import { ApiClient } from '../common/api-client.ts';
import type { BenchLab } from '../common/lab.ts';

const PODS = 3;
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const RECEIVERS = '/apis/skein.io/v1/alertreceivers';

/** Resolves when the pods are ready, and a webhook on the lab's uplink has had its first heartbeat. */
export async function openShop(ends: AsyncDisposableStack, lab: BenchLab): Promise<void> {
  const [subnet] = (await loadLab(lab.name)).plan.subnets;
  const host = subnet?.uplinkAddress;
  if (host === undefined) throw new Error(`lab ${lab.name} has no uplink`);
  const hook = createServer((request, response) =>
    request.resume().on('end', () => response.end()),
  );
  await once(hook.listen(0, host), 'listening');
  ends.defer(() => hook.close().closeAllConnections());

  const api = new ApiClient(lab.target(0));
  const [metadata, labels] = [{ name: 'web' }, { app: 'web' }];
  const containers = [{ name: 'web', image: 'k8s-demo:latest', imagePullPolicy: 'Never' }];
  const template = { metadata: { labels }, spec: { containers } };
  const backend = { service: { name: 'web', port: { number: 3000 } } };
  const rules = [{ http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
  const url = `http://${host}:${(hook.address() as AddressInfo).port}`;
  try {
    const create = (path: string, spec: object) => api.send('POST', path, { metadata, spec });
    await create(DEPLOYMENTS, { replicas: PODS, selector: { matchLabels: labels }, template });
    await create('/api/v1/namespaces/default/services', {
      selector: labels,
      ports: [{ port: 3000 }],
    });
    await create('/apis/networking.k8s.io/v1/namespaces/default/ingresses', { rules });
    await api.pollUntil('/apis/skein.io/v1', 'alertreceivers');
    await api.send('POST', RECEIVERS, {
      apiVersion: 'skein.io/v1',
      kind: 'AlertReceiver',
      metadata,
      spec: { site: lab.name, url },
    });
    await api.watchUntil(DEPLOYMENTS, ([web]) => web?.status?.readyReplicas === PODS);
    await api.watchUntil(RECEIVERS, ([one]) => one?.status?.conditions?.[0]?.status === 'True');
  } finally {
    api.close();
  }
}
