/** The pure parts of the views: amounts, placement, the map's graph and the actors' rows. */

import t from 'tap';
import { formatAmount } from '../../src/console/ui/amount.ts';
import { actorRows } from '../../src/console/views/actor-rows.ts';
import { limitOf, requestOf } from '../../src/console/views/amounts.ts';
import { layOut } from '../../src/console/views/map-layout.ts';
import { place } from '../../src/console/views/placement.ts';
import { graphOf } from '../../src/console/views/service-graph.ts';
import type { ActorTree } from '../../src/contracts/views.ts';
import type { Ingress, Node, Pod, Service } from '../../src/resources/generated/kinds.ts';

const READY = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
const namespace = 'default';
const container = (cpu: string, more = {}) => ({
  name: 'c',
  resources: { requests: { cpu }, limits: { cpu } },
  ...more,
});

function podOf(app: string, name: string, spec = {}, status: object = READY): Pod {
  const ownerReferences = [
    { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: `${app}-h`, uid: 'u', controller: true },
  ];
  const metadata = { namespace, name, labels: { app, 'pod-template-hash': 'h' }, ownerReferences };
  return { metadata, spec: { containers: [container('100m')], ...spec }, status } as unknown as Pod;
}

t.test('views: requests count init containers as the scheduler does', async (t) => {
  const sidecar = container('200m', { restartPolicy: 'Always' });
  t.equal(requestOf(podOf('a', 'a', { initContainers: [sidecar, container('1')] }), 'cpu'), 1.2);
  t.equal(
    requestOf(podOf('a', 'a', { resources: { requests: { memory: '1Ki' } } }), 'memory'),
    1024,
  );
  t.equal(limitOf(podOf('a', 'a', { containers: [container('1'), container('2')] }), 'cpu'), 3);
  t.equal(limitOf(podOf('a', 'a', { containers: [container('1'), { name: 'd' }] }), 'cpu'), 0);
  t.strictSame(
    [0, 0.25, 1, 1.5].map((value) => formatAmount('cpu', value)),
    ['0', '250m', '1 core', '1.5 cores'],
  );
  t.strictSame(
    [formatAmount('memory', 2 ** 26), formatAmount('sent', 1536)],
    ['64 MiB', '1.5 KiB/s'],
  );
});

t.test('views: 10,000 pods are cut to a bound that hides no unhealthy one', async (t) => {
  const nodes = Array.from({ length: 200 }, (_, n) => ({
    metadata: { name: `n${n}`, labels: { 'topology.kubernetes.io/zone': `z${n % 2}` } },
    status: READY,
  })) as unknown as Node[];
  const pods = Array.from({ length: 10_000 }, (_, n) =>
    podOf('web', `p${n}`, { nodeName: `n${n % 200}` }),
  );
  pods.push(
    podOf('db', 'failed', { nodeName: 'n199' }, { phase: 'Failed' }),
    podOf('db', 'waits', {}, {}),
  );
  const { zones, hiddenNodes } = place(nodes, pods);
  const shown = zones.flatMap((zone) => zone.nodes);
  t.strictSame(
    zones.map(({ name }) => name),
    ['Not scheduled', 'Zone z0', 'Zone z1'],
  );
  t.equal(shown.length + hiddenNodes, 201);
  t.ok(shown.flatMap((node) => node.pods).length <= 2400);
  const last = shown.find(({ name }) => name === 'n199');
  t.match(last, {
    podCount: 51,
    unhealthy: 1,
    pods: [{ tone: 'error', workload: 'Deployment default/db' }],
  });
  t.equal(formatAmount('cpu', last?.cpu ?? 0), '5 cores');
  t.strictSame(
    place(nodes, pods, 'n150').zones.map(({ nodes }) => nodes.length),
    [1],
  );
});

t.test('views: the map marks each kind of broken link, and no boxes overlap', async (t) => {
  const service = (name: string, app: string, targetPort: number | string = 80) =>
    ({
      metadata: { namespace, name },
      spec: { selector: { app }, ports: [{ port: 80, targetPort }] },
    }) as unknown as Service;
  const path = (name: string, number: number) => ({
    backend: { service: { name, port: { number } } },
  });
  const paths = [path('web', 80), path('gone', 80), path('db', 81)];
  const graph = graphOf({
    ingresses: [
      {
        metadata: { namespace, name: 'shop' },
        spec: { rules: [{ http: { paths } }] },
      } as unknown as Ingress,
    ],
    routes: [
      {
        apiVersion: 'gateway.networking.k8s.io/v1',
        kind: 'HTTPRoute',
        metadata: { namespace, name: 'api' },
        spec: {
          rules: [
            {
              backendRefs: [
                { name: 'web', port: 80 },
                { name: 'far', namespace: 'other' },
              ],
            },
          ],
        },
        status: {
          parents: [
            { conditions: [{ type: 'ResolvedRefs', status: 'False', message: 'no grant' }] },
          ],
        },
      },
    ],
    services: [
      service('web', 'web'),
      service('db', 'db'),
      service('typo', 'wbe'),
      service('named', 'web', 'http'),
    ],
    pods: [podOf('web', 'web-1'), podOf('web', 'web-2', {}, {}), podOf('db', 'db-1', {}, {})],
  });
  const problems = [...graph].flatMap(([key, { problem, links }]) => [
    ...(problem ? [`${key}: ${problem}`] : []),
    ...links.flatMap((link) => (link.problem ? [`${key} > ${link.to}: ${link.problem}`] : [])),
  ]);
  t.strictSame(problems.map((line) => line.replaceAll('default/', '')).sort(), [
    'Deployment db: no pod is ready',
    'HTTPRoute api: no grant',
    'Ingress shop > Service db: has no port 81',
    'Ingress shop > Service gone: does not exist',
    'Service db > Deployment db: no pod is ready',
    'Service gone: does not exist',
    'Service named > Deployment web: has no port named http',
    'Service typo: selects no pod',
  ]);
  const boxes = [...layOut(graph).boxes.values()];
  t.equal(new Set(boxes.map(({ column, row }) => `${column} ${row}`)).size, graph.size);
  t.strictSame([...layOut(graph, 'typo').boxes.keys()], ['Service default/typo']);
});

t.test('views: a closed actor shows the restarts below it', async (t) => {
  const actor = (path: string, restarts: number, ...children: ActorTree[]): ActorTree => ({
    path,
    restarts,
    children,
    depth: 0,
    capacity: 8,
    processed: 0,
    rate: 0,
  });
  const root = actor('/a', 0, actor('/a/pods', 1, actor('/a/pods/web', 2)), actor('/a/dns', 0));
  const rows = (toggled: string[], filter = '') =>
    actorRows(root, new Set(toggled), filter).map(
      ({ name, figures }) => `${name} ${figures.restarts}`,
    );
  t.strictSame(rows([]), ['pods 1', 'web 2', 'dns 0']);
  t.strictSame(rows(['/a/pods']), ['pods 3', 'dns 0']);
  t.strictSame(rows(['/a/pods'], 'web'), ['pods 1', 'web 2']);
});
