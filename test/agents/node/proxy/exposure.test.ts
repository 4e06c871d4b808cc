import t from 'tap';
import { Claims } from '../../../../agents/node/proxy/claims.ts';
import {
  claimsOfHostPorts,
  claimsOfService,
  limitHostPorts,
  withoutReservedAddresses,
  withoutTakenAddresses,
} from '../../../../agents/node/proxy/exposure.ts';
import type { HostPortRule } from '../../../../agents/node/proxy/host-ports.ts';
import type { ServicePortModel } from '../../../../agents/node/proxy/service-model.ts';
import type { ClusterAddresses } from '../../../../src/contracts/cluster-addresses.ts';
import { portModel } from './fragments.ts';

const MESH = { protocol: 'TCP', port: 7946, use: 'the mesh' } as const;
const CLUSTER: ClusterAddresses = {
  nodes: [
    { name: 'node1', addresses: ['10.0.0.1'], ports: [MESH] },
    { name: 'node2', addresses: ['10.0.0.2'], ports: [MESH] },
  ],
  ranges: [{ cidr: '10.96.0.0/16', of: 'Services' }],
};
const MODEL: ServicePortModel = portModel({ id: 'a/web/tcp/80', backends: [] });
const hostPort = (port: number, more: Partial<HostPortRule> = {}): HostPortRule => ({
  protocol: 'TCP',
  hostPort: port,
  containerPort: 80,
  ...more,
});

t.test(
  'exposure: of external addresses, a Service keeps those that are nobody else’s',
  async (t) => {
    const table: readonly (readonly [ip: string, port: number, text: RegExp | undefined])[] = [
      ['203.0.113.7', 7946, undefined],
      ['10.0.0.2', 80, undefined],
      ['10.0.0.2', 7946, /^port 7946 of 10.0.0.2 is ignored: it is node node2.*the mesh/],
      ['10.0.0.1', 7946, /node1/],
      ['10.96.0.1', 80, /^address 10.96.0.1 is ignored: it belongs to the cluster's Services/],
      ['127.0.0.1', 80, /loopback/],
      ['169.254.169.254', 80, /link-local/],
    ];
    for (const [ip, port, text] of table) {
      const model = { ...MODEL, port, externalIps: ['203.0.113.1', ip] };
      const { allowed, findings } = withoutReservedAddresses([model], CLUSTER);
      const left = text === undefined ? ['203.0.113.1', ip] : ['203.0.113.1'];
      t.strictSame(allowed, [{ ...model, externalIps: left }], `${ip}:${port}`);
      t.equal(findings.length, text === undefined ? 0 : 1);
      if (text) t.match(findings[0], { reason: 'AddressIgnored', text, everywhere: true });
    }
    const repeated = { ...MODEL, externalIps: ['10.96.0.10'] };
    const { allowed, findings } = withoutReservedAddresses([repeated], CLUSTER);
    t.strictSame([allowed[0]?.externalIps, findings], [[], []], 'its own address is no offence');
  },
);

t.test('exposure: a host port of the nodes is ignored, others are published', async (t) => {
  const context = { cluster: CLUSTER, nodeName: 'node1', claims: new Claims(), id: 'pod' };
  const ports = [hostPort(7946), hostPort(80), hostPort(7946, { protocol: 'UDP' })];
  const { allowed, findings } = limitHostPorts(ports, context);
  t.strictSame(allowed, ports.slice(1));
  t.match(findings, [{ reason: 'HostPortIgnored', text: /host port 7946 .* taken by the mesh/ }]);
  t.equal(findings.length, 1);
});

t.test('exposure: between namespaces, a port goes to whoever had it first', async (t) => {
  const service = { ...MODEL, nodePort: 30080, externalIps: ['10.0.0.1', '203.0.113.7'] };
  const old = '2026-01-01T00:00:00Z';
  const young = '2026-01-02T00:00:00Z';
  const world = (serviceSince: string, podSince: string, podPort: HostPortRule) => {
    const claims = new Claims();
    const context = { cluster: CLUSTER, nodeName: 'node1', claims };
    const keys = claimsOfService([service], context);
    claims.set({ id: 's', kind: 'Service', namespace: 'a', since: serviceSince }, keys);
    const podKeys = claimsOfHostPorts([podPort]);
    claims.set({ id: 'p', kind: 'Pod', namespace: 'b', since: podSince }, podKeys);
    const ofService = withoutTakenAddresses([service], { ...context, id: 's' });
    const ofPod = limitHostPorts([podPort], { ...context, id: 'p' });
    return { ofService, ofPod };
  };
  const later = world(old, young, hostPort(30080));
  t.strictSame(later.ofPod.allowed, []);
  t.match(later.ofPod.findings, [{ text: /host port 30080 is ignored: on node1 an object of/ }]);
  t.strictSame(later.ofService, { allowed: [service], findings: [] });

  const earlier = world(young, old, hostPort(30080));
  t.equal(earlier.ofPod.findings.length, 0);
  t.match(earlier.ofService.findings, [{ reason: 'NodePortTaken', everywhere: false }]);

  const own = world(young, old, hostPort(80));
  t.strictSame(own.ofService.allowed[0]?.externalIps, ['203.0.113.7'], "the node's own address");
  t.match(own.ofService.findings, [{ text: /^port 80 of 10.0.0.1 does not lead here on node1/ }]);

  const loopback = world(old, young, hostPort(30080, { hostIP: '127.0.0.1' }));
  t.equal(loopback.ofPod.findings.length, 0, 'node ports do not answer there');
});

t.test('exposure: an external address goes to the older Service, everywhere', async (t) => {
  const claims = new Claims();
  const context = { cluster: CLUSTER, nodeName: 'node1', claims };
  const models = [{ ...MODEL, externalIps: ['203.0.113.7'] }];
  const keys = claimsOfService(models, context);
  for (const [id, since] of [
    ['a', '2026-01-02T00:00:00Z'],
    ['b', '2026-01-01T00:00:00Z'],
  ] as const) {
    claims.set({ id, kind: 'Service', namespace: id, since }, keys);
  }
  t.strictSame(withoutTakenAddresses(models, { ...context, id: 'b' }).allowed, models);
  const lost = withoutTakenAddresses(models, { ...context, id: 'a' });
  t.strictSame(lost.allowed[0]?.externalIps, []);
  t.match(lost.findings, [
    { text: /^port 80 of 203.0.113.7 does not lead here: /, everywhere: true },
  ]);
});

t.test("exposure: a pool's address stays one although an untrusted worker names it", async (t) => {
  const poolIps = ['203.0.113.1', '203.0.113.2'];
  const nodes = [
    { name: 'a', addresses: ['203.0.113.1'], ports: [] },
    { name: 'w', addresses: ['203.0.113.2'], ports: [], isUntrusted: true },
  ];
  const model = portModel({ externalIps: poolIps, poolIps });
  const { allowed } = withoutReservedAddresses([model], { nodes, ranges: [] });
  t.strictSame(allowed[0]?.poolIps, ['203.0.113.2']);
});
