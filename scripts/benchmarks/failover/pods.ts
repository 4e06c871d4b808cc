/** The time in which the pods of a lost node leave their Service, and run elsewhere. */

import { waitUntil } from '../../../src/lab/wait.ts';
import type { EndpointSlice } from '../../../src/resources/generated/kinds.ts';
import { limitRow } from '../common/limits.ts';
import { isReady, type WatchedPod } from '../common/pod-watch.ts';
import type { Row } from '../common/report.ts';
import { mend, rolesOf, type Scene } from './scene.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const DEPLOYMENTS = '/apis/apps/v1/namespaces/default/deployments';
const SLICES = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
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

/**
 * The times include the 2 s for which a lab's pods tolerate a lost node. This part removes a node,
 * so nothing may run in its lab afterwards.
 */
export async function* benchLostPods({ cluster, client }: Scene): AsyncGenerator<Row> {
  const { leader, followers } = await rolesOf(cluster);
  const [host, removed] = followers;
  const create = (path: string, spec: object) =>
    client.json(host, path, { method: 'POST', body: { metadata: { name: 'web' }, spec } });
  const list = async <T>(path: string) => (await client.json<{ items: T[] }>(host, path)).items;
  const readyNodes = async () =>
    (await list<WatchedPod>(`${NAMESPACE}/pods`)).filter(isReady).map(({ spec }) => spec?.nodeName);
  const servingNodes = async () =>
    (await list<EndpointSlice>(`${SLICES}?labelSelector=kubernetes.io/service-name%3Dweb`))
      .flatMap(({ endpoints }) => endpoints ?? [])
      .flatMap(({ conditions, nodeName }) => (conditions?.ready ? [nodeName] : []));
  const readyWithout = (lost: string) =>
    waitUntil(`ready pods without ${lost}`, async () => {
      return (await readyNodes()).filter((node) => node !== lost).length === REPLICAS;
    });

  await create(`${NAMESPACE}/services`, { selector: labels, ports: [{ port: 3000 }] });
  const template = { metadata: { labels }, spec: SPEC };
  await create(DEPLOYMENTS, { replicas: REPLICAS, selector: { matchLabels: labels }, template });
  await waitUntil('an endpoint on every node', async () => {
    const nodes = await servingNodes();
    return nodes.length === REPLICAS && new Set(nodes).size === cluster.hosts.length;
  });

  let startMs = performance.now();
  const since = () => [performance.now() - startMs];
  await cluster.kill(leader, true);
  await waitUntil('the Service', async () => !(await servingNodes()).includes(leader));
  const limit = { worstMs: 10_000 };
  yield limitRow('power cut of the leader, until its pods leave their Service', since(), limit);
  await readyWithout(leader);
  yield limitRow('and until their replacements are ready', since(), limit);

  await mend(cluster);
  await cluster.settled();
  startMs = performance.now();
  await cluster.onHost(host, [SKEIN, 'remove', removed]);
  await readyWithout(removed);
  yield limitRow('`skein remove`, until the replacements are ready', since(), { worstMs: 20_000 });
}
