import t, { type Test } from 'tap';
import { writeDefaultPool } from '../../../../agents/common/default-pool.ts';
import { portKey } from '../../../../agents/common/load-balancers.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { A, B, key, start } from './two-nodes.ts';

const IP = '192.0.2.9';
const AT_IP = { loadBalancerIP: IP };
const UDP = { ports: [{ port: 53, protocol: 'UDP' }] };
const ports = (...numbers: number[]) => numbers.map((port) => ({ name: `p${port}`, port }));

async function startWithPool(t: Test, addresses = `${IP}-192.0.2.20`) {
  const world = await start(t);
  await world.settle(writeDefaultPool(world.client, [addresses]));
  const granted = (name: string) =>
    world.get(name).status?.loadBalancer?.ingress?.[0]?.ports?.map(portKey);
  return { ...world, granted };
}

t.test('sharing: a TCP and a UDP Service that ask for one address both get it', async (t) => {
  const { add, opened, announced, ips, why, client, settle, granted } = await startWithPool(t);
  t.same([await add('tcp', 53, AT_IP), await add('udp', 53, { ...AT_IP, ...UDP })], [[IP], [IP]]);
  t.same([announced['a'], opened['a']], [[IP], ['TCP/53', 'UDP/53']]);
  t.same(await add('late', 53, AT_IP), []);
  t.match(why('late'), 'another Service has port TCP/53');
  t.same(await add('nodes', 53, { loadBalancerIP: A }), [A], "the nodes' port stays free");
  await settle(client.delete('Service', key('tcp')));
  t.same([ips('udp'), ips('late')], [[IP], [IP]]);
  await settle(client.delete('Service', key('udp')));
  t.same([ips('late'), granted('late'), opened['a']], [[IP], undefined, ['TCP/53']]);
});

t.test('sharing: a key joins Services that ask for no address', async (t) => {
  const { add, why, patch, ips } = await startWithPool(t);
  const web = await add('web', 80, { annotations: { 'metallb.universe.tf/allow-shared-ip': 'k' } });
  const annotations = { 'skein.io/sharing-key': 'k' };
  t.same(await add('tls', 443, { annotations }), web);
  t.notSame(await add('clash', 443, { annotations }), web);
  t.equal(ips('clash').length, 1);
  t.same(await add('keyless', 81, { loadBalancerIP: web[0] }), []);
  t.match(why('keyless'), 'give both the same annotation skein.io/sharing-key');
  await patch('Service', 'tls', { metadata: { annotations: { 'skein.io/sharing-key': null } } });
  t.same([ips('web'), ips('tls').length], [web, 1]);
  t.notSame(ips('tls'), web);
});

t.test('sharing: an edit takes no port from another Service', async (t) => {
  const { add, patch, granted, why, ips } = await startWithPool(t);
  await add('owner', 80, AT_IP);
  await add('guest', 81, AT_IP);
  await patch('Service', 'owner', { spec: { ports: ports(80, 81, 82) } });
  t.same([granted('owner'), granted('guest')], [['TCP/80', 'TCP/82'], ['TCP/81']]);
  t.match(why('owner'), `At ${IP} another Service has port TCP/81`);
  await patch('Service', 'guest', { spec: { ports: ports(80) } });
  t.same([granted('owner'), ips('guest')], [undefined, []]);
});

t.test('sharing: two namespaces share only while both consent', async (t) => {
  const { add, patch, ips, why, client, settle } = await startWithPool(t);
  await settle(client.create('Namespace', { metadata: { name: 'git' } }));
  const consent = (name: string, namespaces: string | null, kind: KindName = 'Service') =>
    patch(kind, name, {
      metadata: { annotations: { 'skein.io/share-with': namespaces } },
    });
  const annotations = { 'metallb.io/allow-shared-ip': 'k' };
  // The older Service is the guest: age does not decide who stays.
  await add('git/ssh', 22, { loadBalancerIP: '192.0.2.10', annotations });
  await add('web', 80, { ...AT_IP, annotations });
  await patch('Service', 'git/ssh', { spec: AT_IP });
  t.match(why('git/ssh'), 'a Service of another namespace has it');
  await consent('git/ssh', 'default');
  t.same(ips('git/ssh'), []);
  await consent('web', 'mail, git');
  t.same(ips('git/ssh'), [IP]);
  await consent('git/ssh', null);
  t.same([ips('web'), ips('git/ssh')], [[IP], []]);
  await consent('git/ssh', 'default');
  t.same(ips('git/ssh'), [IP]);
  await consent('web', null);
  t.same([ips('web'), ips('git/ssh')], [[IP], []]);
  await consent('default', '*', 'Namespace');
  t.same(ips('git/ssh'), [IP], 'a Namespace consents for its Services');
  await consent('default', null, 'Namespace');
  t.same(ips('git/ssh'), []);
});

t.test('sharing: the address follows the endpoints of the policy Local', async (t) => {
  const { add, addEndpoint, announced, why } = await startWithPool(t);
  const local = (app: string) => ({ ...AT_IP, externalTrafficPolicy: 'Local', selector: { app } });
  await add('tcp', 53, local('dns'));
  t.same(await add('udp', 53, { ...local('dns'), ...UDP }), [IP]);
  t.same(await add('other', 80, local('web')), []);
  t.match(why('other'), 'Select the same pods, or use the policy Cluster');
  t.same(announced, { a: [], b: [] });
  await add('anywhere', 81, AT_IP);
  t.same(announced, { a: [IP], b: [IP] });
  await addEndpoint('tcp', 'b');
  t.same(announced, { a: [], b: [IP] });
});

t.test("aliases: MetalLB's and kube-vip's annotations choose address and pool", async (t) => {
  const { add, why } = await startWithPool(t);
  const keys = ['metallb.universe.tf/loadBalancerIPs', 'kube-vip.io/loadbalancerIPs'];
  for (const [at, annotation] of keys.entries()) {
    const ip = `192.0.2.1${at}`;
    t.same(await add(`s${at}`, 80, { annotations: { [annotation]: ip } }), [ip]);
  }
  t.same(await add('lan', 80, { annotations: { 'metallb.io/address-pool': 'lan' } }), []);
  t.match(why('lan'), /^metallb.io\/address-pool is read as .* names no AddressPool/);
});

t.test('aliases: one that cannot be met takes no address away', async (t) => {
  const { add, why, ips, client, settle } = await start(t);
  t.same(await add('web', 80, { annotations: { 'metallb.io/loadBalancerIPs': IP } }), [A, B]);
  t.match(why('web'), /is in no AddressPool.*Until then it is ignored/);
  await settle(writeDefaultPool(client, ['192.0.2.20']));
  t.same(ips('web'), ['192.0.2.20']);
  await settle(writeDefaultPool(client, ['192.0.2.20', IP]));
  t.same(ips('web'), [IP]);
});

t.test("aliases: ServiceLB's labels select the nodes", async (t) => {
  const { add, ips, patch } = await start(t);
  const label = (kind: 'Node' | 'Service', name: string, label: string, value: string) =>
    patch(kind, name, {
      metadata: { labels: { [`svccontroller.k3s.cattle.io/${label}`]: value } },
    });
  await add('web', 80);
  await label('Node', 'a', 'enablelb', 'false');
  t.same(ips('web'), [B]);
  await label('Node', 'a', 'enablelb', 'true');
  t.same(ips('web'), [A]);
  await label('Node', 'b', 'enablelb', 'true');
  await label('Service', 'web', 'lbpool', 'dmz');
  t.same(ips('web'), [A, B], 'a group counts only once some node is in one');
  await label('Node', 'b', 'lbpool', 'dmz');
  t.same(ips('web'), [B]);
});

t.test("load balancer: k3s's finalizer holds back only others' Services", async (t) => {
  const { add, patch, get, client, settle } = await start(t);
  await add('ours', 80);
  await add('theirs', 81);
  await patch('Service', 'theirs', { status: { loadBalancer: { ingress: [{ ip: IP }] } } });
  for (const name of ['ours', 'theirs']) {
    const finalizers = ['service.kubernetes.io/load-balancer-cleanup'];
    await patch('Service', name, { metadata: { finalizers } });
    await settle(client.delete('Service', key(name)));
  }
  t.equal(get('ours'), undefined);
  t.ok(get('theirs'));
});

t.test('load balancer: a class that nobody serves is reported', async (t) => {
  const { add, patch, cluster } = await start(t);
  const warned = () =>
    cluster
      .list('Event')
      .filter(({ reason }) => reason === 'NoLoadBalancer')
      .map(({ involvedObject }) => involvedObject.name);
  for (const name of ['served', 'left']) await add(name, 80, { loadBalancerClass: 'a.test/lb' });
  await patch('Service', 'served', { status: { loadBalancer: { ingress: [{ ip: IP }] } } });
  t.same(warned(), []);
  await cluster.pass(11_000);
  t.same(warned(), ['left']);
});
