/** Gateways of a namespace without a pool, beside an Ingress on the nodes' addresses. */

import type { Test } from 'tap';
import { type TestCluster, waitFor } from '../../support/cluster.ts';
import { applyAll } from '../fixture.ts';
import {
  gateway,
  grpcRoute,
  http,
  httpRoute,
  https,
  OTHER,
  on,
  type Probe,
  routeOf,
  tcp,
  to,
  udp,
  weighted,
} from './case.ts';
import { factsOf, type Observed } from './facts.ts';
import { runProbe } from './probes.ts';

const INGRESS = {
  apiVersion: 'networking.k8s.io/v1',
  kind: 'Ingress',
  metadata: { namespace: OTHER, name: 'beside' },
  spec: {
    ingressClassName: 'skein',
    rules: [
      {
        host: 'ingress.test',
        http: {
          paths: [
            {
              path: '/',
              pathType: 'Prefix',
              backend: { service: { name: 'd', port: { number: 80 } } },
            },
          ],
        },
      },
    ],
  },
};
const OBJECTS = [
  INGRESS,
  gateway(`${OTHER}/web`, [http('http'), https('https', { hostname: '*.example.test' })]),
  gateway(`${OTHER}/raw`, [tcp('tcp'), udp('udp'), tcp('ssh', { port: 22 })]),
  httpRoute(`${OTHER}/web`, [to('d')], on({ name: 'web' }, 'web.example.test')),
  grpcRoute(
    `${OTHER}/web`,
    [weighted(81, { d: 1, missing: 1 })],
    on({ name: 'web' }, 'grpc.example.test'),
  ),
  routeOf('TCPRoute')(`${OTHER}/raw`, [to('d', { port: 9000 })], on({ name: 'raw' })),
  routeOf('UDPRoute')(`${OTHER}/raw`, [to('d', { port: 9001 })], on({ name: 'raw' })),
];
const PROBES: readonly Probe[] = [
  ['http://ingress.test/', 'd'],
  ['http://web.example.test/', 'd'],
  ['https://web.example.test/', { outcome: 'd', certificate: 'wild.test' }],
  [
    'https://grpc.example.test/test.Echo/One',
    { shares: { d: 0.5, 'grpc 14': 0.5 }, samples: 100 },
    { protocol: 'grpc' },
  ],
  ['tcp://any.test:9000', 'd'],
  ['udp://any.test:9000', 'd'],
];

export async function sharedIngressService(t: Test, cluster: TestCluster): Promise<void> {
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: OBJECTS });
  t.teardown(() => cluster.kubectl(['delete', '--wait=false', '-f', '-'], { input }));
  await applyAll(cluster, OBJECTS);
  const raw = await waitFor('the addresses of both nodes', async () => {
    const found = await cluster.get<Observed>('gateway', 'raw', { namespace: OTHER });
    return factsOf(found).includes('2 addresses') && found;
  });
  t.match(JSON.stringify(raw.status), 'reserved for SSH', 'the status explains the refused port');
  for (const { value: ip } of raw.status?.addresses ?? []) {
    const isServed = async () => {
      for (const probe of PROBES) await runProbe(probe, { ip, seenBy: async () => [] });
      return true;
    };
    await t.resolves(waitFor('the expected answers', isServed, 30_000), `all are served at ${ip}`);
  }
}
