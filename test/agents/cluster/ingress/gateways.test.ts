/** The ingress controller with Gateways that have ingress Services of their own. */

import t, { type Test } from 'tap';
import { WEIGHT_ANNOTATION } from '../../../../agents/common/load-balancers.ts';
import { GATEWAY_KINDS } from '../../../../agents/common/routing/gateway/kinds.ts';
import { PORTS_RECORD, proxyPortOf } from '../../../../agents/common/routing/proxy-ports.ts';
import { keyOf } from '../../../../src/client/keys.ts';
import { installGatewayDefinitions } from '../gateway-definitions/install.ts';
import { SHARED, startWorld, TUNNELS } from './world.ts';

const { a: A, b: B } = TUNNELS;
const apiVersion = 'gateway.networking.k8s.io/v1';
const listener = (port: number, protocol = 'TCP') => ({ name: `p${port}`, port, protocol });

async function start(t: Test) {
  const world = await startWorld(t);
  const { client, create, cluster } = world;
  await installGatewayDefinitions(client, ['GatewayClass', 'Gateway', 'UDPRoute']);
  const add = (kind: keyof typeof GATEWAY_KINDS, name: string, spec: object) => {
    const metadata = { name, ...(kind !== 'GatewayClass' && { namespace: 'default' }) };
    return create(GATEWAY_KINDS[kind], { apiVersion, kind, metadata, spec });
  };
  await add('GatewayClass', 'skein', { controllerName: 'skein.io/gateway' });
  await world.lead();
  /** Returns the key of its ingress Service. */
  const addGateway = async (name: string, ...listeners: object[]) => {
    const infrastructure = { annotations: { 'skein.io/address-pool': 'edge' } };
    await add('Gateway', name, { gatewayClassName: 'skein', listeners, infrastructure });
    const own = cluster
      .list('Service')
      .find(({ metadata }) => metadata.ownerReferences?.[0]?.name === name);
    return own ? keyOf(own) : '';
  };
  return { ...world, add, addGateway };
}

t.test("gateway: an edited Service does not get another ingress Service's port", async (t) => {
  const { addGateway, get, patch, remove, report, endpoints, create, client } = await start(t);
  const [older, newer] = [
    await addGateway('older', listener(5432)),
    await addGateway('newer', listener(5432)),
  ];
  const ports = (ingressService: string) => [
    get('Service', ingressService)?.spec.ports?.[0]?.targetPort,
    proxyPortOf(client.informer('ConfigMap').get(PORTS_RECORD), { ingressService, port: 5432 }),
  ];
  t.has(get('Service', older)?.metadata.ownerReferences, [{ apiVersion, kind: 'Gateway' }]);
  await report('a', [28_002, 28_003]);
  await patch('Service', older, { spec: { ports: [{ port: 5432, targetPort: 28_003 }] } });
  t.strictSame([...ports(older), ...ports(newer)], [28_002, 28_002, 28_003, 28_003]);

  const listeners = [listener(5432), listener(6379)];
  await patch(GATEWAY_KINDS.Gateway, 'default/older', { spec: { listeners } });
  t.strictSame(endpoints(older), [`tcp-5432:28002 ${A}`, 'tcp-6379:28004'], 'a port is added');

  await remove(GATEWAY_KINDS.Gateway, 'default/newer');
  t.equal(get('Service', newer), undefined);
  const metadata = { namespace: 'default', name: newer.split('/')[1] };
  await create('Service', { metadata, spec: { ports: [{ port: 1 }] } });
  await addGateway('newer', listener(5432));
  t.has(get('Service', newer)?.spec, { type: 'ClusterIP' }, "a user's Service is left alone");
});

t.test('gateway: conditions get their times, and are then left alone', async (t) => {
  const { addGateway, assign, get, cluster } = await start(t);
  const textOf = (name: string) => JSON.stringify(get(GATEWAY_KINDS.Gateway, `default/${name}`));
  const addServed = async (name: string, ip: string) => {
    await assign(await addGateway(name, listener(5432)), ip);
    await cluster.until(`the address of ${name}`, () => textOf(name).includes(ip));
  };
  await addServed('first', '192.0.2.1');
  const written = textOf('first');
  const status = { listeners: [{ conditions: [{ lastTransitionTime: /Z$/ }] }] };
  t.match(JSON.parse(written), { status });
  cluster.clock.advance(2000);
  await addServed('second', '192.0.2.2');
  t.equal(textOf('first'), written);
});

t.test("gateway: a UDP port has its backends' endpoints, with weights", async (t) => {
  const { add, addGateway, create, patch, endpoints, cluster } = await start(t);
  const endpointsAt = (...ips: string[]) => ips.map((ip) => ({ addresses: [ip], nodeName: 'b' }));
  for (const [index, name] of ['old', 'new'].entries()) {
    const metadata = { namespace: 'default', name, labels: { 'kubernetes.io/service-name': name } };
    await create('Service', { metadata, spec: { ports: [{ port: 53, protocol: 'UDP' }] } });
    await create('EndpointSlice', {
      metadata,
      addressType: 'IPv4',
      ports: [{ port: 5353, protocol: 'UDP' }],
      endpoints: endpointsAt(`10.244.2.${index + 2}`),
    });
  }
  const ingressService = await addGateway('dns', listener(53, 'UDP'));
  const backendRefs = Object.entries({ old: 75, new: 25 }).map(([name, weight]) => ({
    name,
    port: 53,
    weight,
  }));
  await add('UDPRoute', 'dns', { parentRefs: [{ name: 'dns' }], rules: [{ backendRefs }] });
  const weights = () =>
    cluster
      .list('EndpointSlice')
      .flatMap(({ metadata }) => metadata.annotations?.[WEIGHT_ANNOTATION] ?? [])
      .sort();
  t.strictSame(endpoints(ingressService), [
    `${A},${B}`,
    'udp-53:5353 10.244.2.2',
    'udp-53:5353 10.244.2.3',
  ]);
  t.strictSame(weights(), ['1', '3']);
  await patch('EndpointSlice', 'default/new', {
    endpoints: endpointsAt('10.244.2.4', '10.244.2.5'),
  });
  t.equal(endpoints(ingressService)[2], 'udp-53:5353 10.244.2.4,10.244.2.5');
  t.strictSame(weights(), ['1', '6']);
});

t.test('gateway: a port of the shared ingress Service waits for room in the quota', async (t) => {
  const { add, create, get, remove } = await start(t);
  const ports = () => get('Service', SHARED)?.spec.ports?.map(({ port }) => port);
  const metadata = { namespace: 'default', name: 'none' };
  await create('ResourceQuota', { metadata, spec: { hard: { 'services.loadbalancers': '0' } } });
  const listeners = [listener(80, 'HTTP'), listener(3306)];
  await add('Gateway', 'db', { gatewayClassName: 'skein', listeners });
  t.strictSame(ports(), [80]);
  await remove('ResourceQuota', 'default/none');
  t.strictSame(ports(), [80, 3306]);
});
