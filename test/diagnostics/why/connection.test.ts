/** The answers of `skein why connection`. */

import t from 'tap';
import { POD_RANGE_KIND } from '../../../agents/common/pod-ranges.ts';
import { explainConnection } from '../../../src/diagnostics/why/connection.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { dnsService } from '../../../src/resources/core/dns-service.ts';
import {
  CLUSTER_CIDRS,
  ipsOf,
  loadWorld,
  nodeOf,
  pod,
  policy,
  worldOf,
} from '../../agents/node/policy/world.ts';
import { FakeInformers } from '../../support/fake-informers.ts';
import { podRange } from '../../support/pod-range.ts';

const informers = new FakeInformers();
const inNamespace = (ns: string) => [{ namespaceSelector: { matchLabels: { ns } } }];
loadWorld(
  informers,
  worldOf(
    policy('x/from-y', {
      podSelector: { matchLabels: { pod: 'a' } },
      ingress: [{ from: inNamespace('y'), ports: [{ port: 'web' }] }],
    }),
    policy('z/out', {
      egress: [
        { to: inNamespace('x') },
        { to: inNamespace('kube-system'), ports: [{ protocol: 'UDP', port: 53 }] },
      ],
    }),
  ),
);
for (const [index, name] of ['a', 'b'].entries()) {
  const addresses = [{ type: 'InternalIP', address: `10.78.0.${index + 1}` }];
  informers.put('Node', {
    metadata: { name },
    spec: { podCIDRs: [`10.244.${index + 1}.0/24`] },
    status: { addresses },
  });
  informers.put('Pod', {
    metadata: { namespace: 'y', name: `host-${name}` },
    spec: { nodeName: name, hostNetwork: true, containers: [] },
  });
}
informers.put('Pod', { ...pod('yp'), status: { phase: 'Pending' } });
const published = pod('xa');
published.spec.containers[0]?.ports?.push({ containerPort: 80, hostPort: 8000 });
informers.put('Pod', published);
informers.put('Service', dnsService(['10.96.0.10']));

/** A pod written with `!` is not ready. */
function addService(name: string, clusterIP: string, pods: string[], spec: object = {}): void {
  const metadata = { namespace: 'x', name, labels: { 'kubernetes.io/service-name': name } };
  const ports = [{ name: 'http', port: 8080, protocol: 'TCP' }];
  const status = { loadBalancer: { ingress: name === 'guarded' ? [{ ip: '192.0.2.9' }] : [] } };
  informers.put('Service', {
    metadata,
    spec: { clusterIP, clusterIPs: [clusterIP], selector: { app: name }, ports, ...spec },
    status,
  });
  const endpoints = pods.map((text) => {
    const name = text.slice(-2);
    return {
      addresses: ipsOf(name).slice(0, 1),
      nodeName: nodeOf(name),
      targetRef: { name },
      conditions: { ready: text === name },
    };
  });
  informers.put('EndpointSlice', {
    metadata,
    addressType: 'IPv4',
    ports: [{ name: 'http', port: 80 }],
    endpoints,
  });
}
addService('web', '10.96.0.20', ['xa'], {
  ports: [{ name: 'http', port: 8080, protocol: 'TCP', nodePort: 30_080 }],
});
addService('both', '10.96.0.21', ['xa', 'xb']);
addService('empty', '10.96.0.22', []);
addService('unready', '10.96.0.23', ['!xb']);
addService('local', '10.96.0.24', ['xb'], { internalTrafficPolicy: 'Local' });
addService('guarded', '10.96.0.25', ['xb'], { loadBalancerSourceRanges: ['192.0.2.0/24'] });
addService('headless', 'None', ['xb', 'xc', '!xa']);
addService('alias', '', [], { type: 'ExternalName', externalName: 'db.example' });
informers.put(POD_RANGE_KIND, podRange('10.245.0.0/16'));

const components = {
  client: informers.client,
  clock: systemClock,
  clusterCidrs: CLUSTER_CIDRS,
  serviceCidrs: ['10.96.0.0/16'],
  networkPolicy: true,
  mayList: () => true,
};

const ANSWERS = `
x/xb xc:80 allowed: pod x/xb to pod x/xc on 80/TCP: no NetworkPolicy applies
y/ya x/xa:web allowed: pod y/ya to pod x/xa on 80/TCP: NetworkPolicy x/from-y ingress[0]
y/ya x/xa:game refused: no ingress rule of NetworkPolicy x/from-y allows pod y/ya to pod x/xa on 81/UDP
x/xb [FD00:10:244:1::2]:80 refused: no ingress rule of NetworkPolicy x/from-y allows pod x/xb to pod x/xa on 80/TCP
z/za 192.0.2.1:443 refused: no egress rule of NetworkPolicy z/out allows pod z/za to 192.0.2.1 on 443/TCP
z/za kube-dns.kube-system:53/udp allowed: pod z/za to the resolver (kube-system, k8s-app=kube-dns) on 53/UDP: NetworkPolicy z/out egress[1]
y/ya web.x.svc.cluster.local:http allowed: pod y/ya to pod x/xa on 80/TCP through Service x/web: NetworkPolicy x/from-y ingress[0]
x/xc both:8080 refused: no ingress rule of NetworkPolicy x/from-y allows pod x/xc to pod x/xa on 80/TCP through Service x/both (1 of 2 endpoints)
x/xa headless:http allowed: pod x/xa to pod x/xb on 80/TCP: no NetworkPolicy applies (2 of 2 endpoints)
x/xa web:80 refused: Service x/web has no port 80/TCP, only 8080/TCP
x/xa web:smtp refused: Service x/web has no port named smtp
x/xa empty:8080 refused: Service x/empty has no endpoint: no running pod matches app=empty
x/xa unready:8080 refused: Service x/unready has no ready endpoint: xb is not ready
x/xa local:8080 refused: Service x/local has internalTrafficPolicy Local and no endpoint on node a
x/xa 192.0.2.9:8080 refused: the loadBalancerSourceRanges of Service x/guarded do not contain 10.244.1.2
x/xa 10.96.9.9:80 refused: no Service has the address 10.96.9.9
x/xa 10.244.1.99:80 refused: no pod has the address 10.244.1.99
x/xa 10.245.1.9:80 refused: no pod has the address 10.245.1.9
x/xa y/yp:80 refused: pod y/yp has no IP: it is Pending
y/yp ya:80 refused: pod y/yp has no IP: it is Pending
y/yb 10.78.0.1:30080 allowed: pod y/yb to pod x/xa on 80/TCP through Service x/web: NetworkPolicy x/from-y ingress[0]
y/yb 10.78.0.2:30080 refused: no ingress rule of NetworkPolicy x/from-y allows node b to pod x/xa on 80/TCP through Service x/web
y/ya 10.78.0.1:8000 refused: no ingress rule of NetworkPolicy x/from-y allows node b to pod x/xa on 80/TCP through host port 8000
z/zb 10.78.0.1:8000 refused: no egress rule of NetworkPolicy z/out allows pod z/zb to node a (10.78.0.1) on 8000/TCP through host port 8000
y/host-a x/xa:81 allowed: node a (10.78.0.1) to pod x/xa on 81/TCP: a node always reaches its own pods
y/host-b x/xa:80 refused: no ingress rule of NetworkPolicy x/from-y allows node b to pod x/xa on 80/TCP
y/host-a [fd00::1]:80 refused: pod y/host-a has no address in the family of fd00::1`;

t.test('why connection: the answer names what decides', async (t) => {
  for (const line of ANSWERS.trim().split('\n')) {
    const [from, to] = line.split(' ');
    const { allowed, reason } = await explainConnection(components, { from, to });
    t.equal(`${from} ${to} ${allowed ? 'allowed' : 'refused'}: ${reason}`, line);
  }
});

t.test('why connection: a bad question is an error with the remedy', async (t) => {
  for (const [from, to, message] of [
    ['x/none', 'xa:80', /no pod x\/none/],
    ['x/xa', 'none:80', /no pod or Service x\/none/],
    ['x/xa', 'alias:80', /alias of db.example/],
    ['x/xa', 7, /expected a pod/],
    ...['xb', 'xb:0', 'xb:65536', 'xb:80/icmp', 'fd00::1:80'].map((to) => [
      'x/xa',
      to,
      /is no target/,
    ]),
  ]) {
    await t.rejects(explainConnection(components, { from, to }), {
      code: 'config-invalid',
      message,
    });
  }
});

t.test('why connection: a user is answered only about the namespaces that are open', async (t) => {
  const mayList = ({ namespace }: { namespace?: string }) => namespace === 'y';
  const ask = (from: string, to: string) =>
    explainConnection({ ...components, mayList }, { from, to });
  t.match(await ask('y/ya', 'yb:80'), { reason: /pod y\/yb/ });
  const [address] =
    informers.client.informer('Pod').get({ namespace: 'x', name: 'xa' })?.status?.podIPs ?? [];
  for (const to of ['x/xa:80', 'x/none:80', 'web.x:80', '10.78.0.2:30080', `${address?.ip}:80`])
    await t.rejects(ask('y/ya', to), { message: /must be allowed to list/ }, to);
  await t.rejects(ask('x/none', 'y/ya:80'), { message: /must be allowed to list/ });
});

t.test('why connection: a node without a pod network reaches only its own pods', async (t) => {
  const node = informers.client.informer('Node').get({ name: 'a' });
  if (!node) return t.fail('there is no node a');
  t.teardown(() => informers.put('Node', node));
  const conditions = [{ type: 'NetworkUnavailable', status: 'True' }];
  informers.put('Node', { ...node, status: { ...node.status, conditions } });
  const ask = (from: string) => explainConnection(components, { from, to: 'x/xa:80' });
  t.match(await ask('y/ya'), { allowed: false, reason: /^node a has no pod network/ });
  t.match(await ask('y/yb'), { allowed: true });
});

t.test('why connection: a node that cannot enforce policies cuts off isolated pods', async (t) => {
  const node = informers.client.informer('Node').get({ name: 'a' });
  if (!node) return t.fail('there is no node a');
  t.teardown(() => informers.put('Node', node));
  const conditions = [
    { type: 'NetworkRulesRefused', status: 'True', reason: 'NetworkPolicyNotEnforced' },
  ];
  informers.put('Node', { ...node, status: { ...node.status, conditions } });
  const ask = (from: string, to: string) => explainConnection(components, { from, to });
  t.match(await ask('y/ya', 'x/xa:web'), {
    allowed: false,
    reason: /^node a cannot .* pod x\/xa,/,
  });
  t.match(await ask('z/za', 'x/xb:80'), { allowed: false, reason: /^node a cannot .* pod z\/za,/ });
  t.match(await ask('x/xb', 'xc:80'), { allowed: true });
});
