import t from 'tap';
import { hostPortFragment } from '../../../../agents/node/proxy/host-ports.ts';
import { baseFragment, nodesFragment } from '../../../../agents/node/proxy/ruleset.ts';
import type { ServicePortModel } from '../../../../agents/node/proxy/service-model.ts';
import { serviceFragment } from '../../../../agents/node/proxy/service-rules.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { ONE, portModel, scriptOf, TWO } from './fragments.ts';

const fragmentOf = (more: Partial<ServicePortModel> = {}) =>
  atOnce(serviceFragment(portModel(more)));

t.test('ruleset: a Service leads to the picker for its number of backends', async (t) => {
  const picker = 'service_ips/internal/2';
  const key = 'ip daddr . meta l4proto . th dport . numgen random mod 2';
  t.equal(
    scriptOf(fragmentOf()),
    `add map ip skein ${picker} { typeof ${key} : ip daddr . th dport; }
add chain ip skein ${picker}
add rule ip skein ${picker} jump mark_unless_pod
add rule ip skein ${picker} meta l4proto { tcp, udp, sctp } dnat ip to ${key} map @${picker}
add rule ip skein ${picker} drop
add element ip skein ${picker} { 10.96.0.10 . tcp . 80 . 0 : 10.244.1.2 . 8080, 10.96.0.10 . tcp . 80 . 1 : 10.244.2.2 . 8080 }
add element ip skein service_ips { 10.96.0.10 . tcp . 80 : goto ${picker} }
add element ip skein hairpin { 10.244.1.2 . 10.244.1.2 }`,
  );
});

t.test('ruleset: Services share their chains and sets, and differ in elements', async (t) => {
  const other = {
    id: 'a/b/udp/53',
    protocol: 'udp',
    clusterIps: ['10.96.0.11'],
    nodePort: 30053,
    backends: [ONE, { ...TWO, port: 53 }],
  } as const;
  const lines = scriptOf(fragmentOf(other), fragmentOf({ nodePort: 30080 })).split('\n');
  for (const line of lines) t.match(line, /^(add|delete) element /);
});

t.test('ruleset: affinity keeps the clients of the backends that stay', async (t) => {
  const both = fragmentOf({ affinitySeconds: 60 });
  t.match(scriptOf(both), 'flags dynamic,timeout; timeout 60s; }', 'no size to preallocate');
  const script = scriptOf(fragmentOf({ affinitySeconds: 60, backends: [ONE] }), both);
  t.strictSame(script.match(/^\w+ set .*/gm), [
    'delete set ip skein affinity/default/web/tcp/80/10.244.2.2/8080/60s',
  ]);
});

t.test('ruleset: a host port serves the family of its hostIP, or both', async (t) => {
  const ports = [undefined, '0.0.0.0', '10.0.0.1', '::', 'FD00:0::1', '1 }'].map(
    (hostIP, at) => ({ protocol: 'TCP', hostPort: 80 + at, containerPort: 8080, hostIP }) as const,
  );
  const keysFor = (ip: string) =>
    hostPortFragment(ip, ports).elements.map(({ set, key }) => `${set} ${key}`);
  t.strictSame(keysFor('10.244.1.3'), [
    'host_ports_any tcp . 80',
    'host_ports_any tcp . 81',
    'host_ports 10.0.0.1 . tcp . 82',
    'hairpin 10.244.1.3 . 10.244.1.3',
  ]);
  t.strictSame(keysFor('fd01::3'), [
    'host_ports_any tcp . 80',
    'host_ports_any tcp . 83',
    'host_ports fd00::1 . tcp . 84',
    'hairpin fd01::3 . fd01::3',
  ]);
  t.equal(scriptOf(hostPortFragment('10.244.1.3', [])), '');
});

const MESH = { protocol: 'TCP', port: 7946, use: 'the mesh' } as const;
const TUNNEL = { protocol: 'UDP', port: 4789, use: 'the tunnel' } as const;

t.test("ruleset: the nodes' own ports are passed by, here and elsewhere", async (t) => {
  const nodes = [
    { name: 'a', addresses: ['10.0.0.1'], ports: [MESH, TUNNEL] },
    { name: 'b', addresses: ['10.0.0.2', '10.1.0.2', 'fd00::2'], ports: [{ ...MESH, port: 7000 }] },
  ];
  const rules = (known: typeof nodes) =>
    nodesFragment('IPv4', { nodes: known, ranges: [] }, 'a').chains.flatMap(({ rules }) => rules);
  t.strictSame(rules(nodes), [
    'meta l4proto . th dport { tcp . 7946, udp . 4789 } fib daddr type local accept',
    'ip daddr . meta l4proto . th dport { 10.0.0.2 . tcp . 7000, 10.1.0.2 . tcp . 7000 } accept',
  ]);
  t.strictSame(rules([]), []);
});

t.test('ruleset: nothing is translated before the nodes were asked', async (t) => {
  const { chains } = baseFragment(['10.244.0.0/16'], ['10.96.0.0/16']);
  for (const hook of ['prerouting', 'output']) {
    t.match(chains.find(({ name }) => name === hook)?.rules[0], /jump nodes$/);
  }
});

t.test('ruleset: long names are cut, and stay different', async (t) => {
  const names = ['http', 'https'].flatMap((end) => {
    const id = `${'n'.repeat(63)}/${'s'.repeat(58)}${end}/tcp/80`;
    const { chains, sets } = fragmentOf({ id, affinitySeconds: 86_400, sharesAffinity: true });
    return [...chains, ...sets].map(({ name }) => name);
  });
  t.equal(new Set(names).size, names.length);
  for (const name of names) t.ok(name.length < 140, name);
});
