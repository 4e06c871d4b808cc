/** The time in which the pods of a removed node are ready elsewhere. */

import { waitUntil } from '../../../src/lab/wait.ts';
import { limitRow, timeOf } from '../common/limits.ts';
import { isReady, type WatchedPod } from '../common/pod-watch.ts';
import type { Row } from '../common/report.ts';
import { rolesOf, type Scene } from './scene.ts';

const PODS = '/api/v1/namespaces/default/pods';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const SKEIN = new URL('../../skein', import.meta.url).pathname;
const REPLICAS = 4;
const labels = { app: 'web' };
const SPEC = {
  containers: [
    {
      name: 'web',
      image: 'k8s-demo:latest',
      imagePullPolicy: 'Never',
      readinessProbe: { httpGet: { path: '/', port: 3000 }, periodSeconds: 1 },
    },
  ],
};

/** This part removes a node, so nothing may run in its lab afterwards. */
export async function* benchRemoval({ cluster, client }: Scene): AsyncGenerator<Row> {
  const [host, removed] = (await rolesOf(cluster)).followers;
  const readyNodes = async () => {
    const { items } = await client.json<{ items: WatchedPod[] }>(host, PODS);
    return items.filter(isReady).map(({ spec }) => spec?.nodeName);
  };

  const template = { metadata: { labels }, spec: SPEC };
  const spec = { replicas: REPLICAS, selector: { matchLabels: labels }, template };
  const body = { metadata: { name: 'web' }, spec };
  await client.json(host, DEPLOYMENTS, { method: 'POST', body });
  await waitUntil('a ready pod on every node', async () => {
    const nodes = await readyNodes();
    return nodes.length === REPLICAS && new Set(nodes).size === cluster.hosts.length;
  });

  const timeMs = await timeOf(async () => {
    await cluster.onHost(host, [SKEIN, 'remove', removed]);
    await waitUntil(`ready pods without ${removed}`, async () => {
      return (await readyNodes()).filter((node) => node !== removed).length === REPLICAS;
    });
  });
  yield limitRow('`skein remove`, until the replacements are ready', [timeMs], { worstMs: 20_000 });
}
