import t from 'tap';
import { addHints } from '../../../../agents/cluster/endpoint-slices/hints.ts';
import type { Endpoint, Node, Service } from '../../../../agents/common/kinds.ts';
import { service } from '../objects.ts';
import { pod, TestCluster } from '../support.ts';

const ZONE = 'topology.kubernetes.io/zone';
const READY = [{ type: 'Ready', status: 'True' }];

/** The annotation takes precedence over the field. */
const AUTO = service('auto', 'web', { trafficDistribution: 'PreferSameNode' });
AUTO.metadata.annotations = { 'service.kubernetes.io/topology-mode': 'Auto' };

const nodeIn = (zone: string, cpu = 1): Node => ({
  metadata: { name: `node-${zone}`, labels: { [ZONE]: zone } },
  spec: {},
  status: { conditions: READY, allocatable: { cpu: String(cpu) } },
});

const endpointIn = (zone: string, ready = true): Endpoint => ({
  addresses: ['10.0.0.1'],
  conditions: { ready },
  nodeName: 'n',
  zone,
});

const hintedZones = (endpoints: readonly Endpoint[] = []): string =>
  endpoints.map(({ hints }) => hints?.forZones?.[0]?.name ?? '-').join('');

t.test('hints: trafficDistribution names the zone and node of ready endpoints', async (t) => {
  const hintsOf = (trafficDistribution?: string) => {
    const endpoints = [endpointIn('a'), endpointIn(''), endpointIn('a', false)];
    addHints(service('web', 'web', { trafficDistribution }), endpoints, () => []);
    return endpoints.map(({ hints = {} }) => hints);
  };
  const [forZones, forNodes] = [[{ name: 'a' }], [{ name: 'n' }]];
  t.strictSame(hintsOf(), [{}, {}, {}]);
  t.strictSame(hintsOf('PreferClose'), [{ forZones }, {}, {}]);
  t.strictSame(hintsOf('PreferSameZone'), [{ forZones }, {}, {}]);
  t.strictSame(hintsOf('PreferSameNode'), [{ forZones, forNodes }, { forNodes }, {}]);
});

t.test('hints: topology-mode Auto shares endpoints in proportion to CPU', async (t) => {
  const table: [cpu: Record<string, number>, zones: string, hinted: string, why?: RegExp][] = [
    [{ a: 1, b: 1 }, 'abab', 'abab'],
    [{ a: 1, b: 1 }, 'aaab', 'aabb'],
    [{ a: 1, b: 3 }, 'aabb', 'abbb'],
    [{ a: 1, b: 1 }, 'aaabbbb', 'aaabbbb'],
    [{ a: 1, b: 1 }, 'cb', 'ab'],
    [{ a: 1, b: 1 }, 'aab', '---', /3 ready endpoints cannot serve 2 zones/],
    [{ a: 1, b: 1, c: 1 }, 'ab', '--', /cannot serve 3 zones/],
    [{ a: 1 }, 'aa', '--', /fewer than two zones/],
    [{ a: 1, b: 0 }, 'ab', '--', /node node-b lacks/],
    [{ a: 1, b: 1, '': 1 }, 'ab', '--', /node node- lacks/],
  ];
  for (const [cpu, zones, hinted, why = /^$/] of table) {
    const endpoints = [...zones].map((zone) => endpointIn(zone));
    const nodes = Object.entries(cpu).map(([zone, cores]) => nodeIn(zone, cores));
    t.match(addHints(AUTO, endpoints, () => nodes) ?? '', why);
    t.equal(hintedZones(endpoints), hinted, `${zones} on ${JSON.stringify(cpu)}`);
  }
});

t.test('hints: slices follow the zones and the number of nodes', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const close = service('close', 'web', { trafficDistribution: 'PreferClose' });
  for (const one of [AUTO, close]) await client.create('Service', one);
  for (const [index, zone] of ['a', 'b'].entries()) {
    await client.create('Node', nodeIn(zone));
    const made = await client.create(
      'Pod',
      pod(zone, { nodeName: `node-${zone}` }, { app: 'web' }),
    );
    const status = { ...made.status, podIP: `10.0.0.${index + 1}`, conditions: READY };
    await client.updateStatus('Pod', { ...made, status });
  }
  const hinted = ({ metadata: { name } }: Service, zones: string) =>
    cluster.until(`${name} has the hints ${zones}`, () =>
      cluster
        .list('EndpointSlice')
        .some(
          ({ metadata, endpoints }) =>
            metadata.name.startsWith(name) && hintedZones(endpoints) === zones,
        ),
    );
  await cluster.lead('endpoint-slices');
  await hinted(AUTO, 'ab');
  await hinted(close, 'ab');
  await cluster.pass(100);

  await client.create('Node', nodeIn('c'));
  await hinted(AUTO, '--');
  const body = { metadata: { labels: { [ZONE]: 'd' } } };
  await client.patch('Node', { name: 'node-b' }, { type: 'merge', body });
  await hinted(close, 'ad');

  await cluster.until('both changes are reported', () => cluster.list('Event').length === 2);
  t.same(
    cluster
      .list('Event')
      .map(({ reason }) => reason)
      .sort(),
    ['TopologyAwareHintsDisabled', 'TopologyAwareHintsEnabled'],
  );
});
