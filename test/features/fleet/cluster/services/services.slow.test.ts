/** Exports, imports and their connections, with the real controllers and sockets. */

import { hash, randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { HUBS } from '../../../../../src/features/fleet/kinds/hub.ts';
import { SERVICE_EXPORTS } from '../../../../../src/features/fleet/kinds/multicluster.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import type { ServiceSpec } from '../../../../../src/resources/generated/kinds.ts';
import {
  ASSIGNMENT_CONFIG_MAP,
  OWNS_ZONE_LABEL,
} from '../../../../../src/resources/networking/multicluster.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { CLIENT, GATEWAY, PORTS, ServicesRig, WEB } from './rig.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(0);
for (const command of [
  'route add local 10.244.0.0/16 dev lo',
  'route add local 192.0.2.0/24 dev lo',
  'address add fd00:244::/128 dev lo nodad',
])
  await runCommand('ip', command.split(' '));

const test = (name: string, body: (t: Test) => Promise<void>) =>
  void t.test(name, { timeout: 120_000 }, body);
const derivedAt = ({ fleet }: ServicesRig, at: string) =>
  (['Service', 'EndpointSlice'] as const)
    .flatMap((kind) =>
      fleet
        .cluster(at)
        .list(kind)
        .map(({ metadata }) => metadata.name),
    )
    .filter((name) => name.startsWith('derived-'));

test('services: an export of the hub is imported, outlives leaders, and is removed', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const { fleet } = rig;
  await rig.startPod('hub', 'central');
  await rig.export('hub');
  await rig.answers('north', 'central');
  await rig.condition('hub', 'export', 'Ready=Exported');
  t.equal(await rig.ask('north', {}, 'fd00:244::'), 'central', 'IPv6 reaches an IPv4 pod');
  t.equal(await rig.ask('north', {}, '192.0.2.9'), 'refused', 'the local network is not served');
  const first = rig.imported('north');
  t.match(first, {
    spec: { type: 'ClusterSetIP', ips: [/^10\.96\./, /^fd00:96:/] },
    status: { clusters: [{ cluster: 'hub' }] },
  });

  for (const name of ['north', 'hub']) {
    await fleet.changeLeader(name);
    await rig.answers('north', 'central');
  }
  fleet.cut('north');
  await fleet.changeLeader('north');
  await rig.condition('north', 'import', 'Ready=HubUnreachable');
  t.equal(rig.backend('north'), undefined, 'the kernel refuses');
  fleet.heal('north');
  await rig.answers('north', 'central');
  t.match(rig.imported('north'), { metadata: { uid: first?.metadata.uid }, spec: first?.spec });

  await fleet.pass(30_000);
  const revisions = () => ['hub', 'north'].map((name) => fleet.cluster(name).store.revision());
  const idle = revisions();
  await fleet.pass(300_000);
  t.same(revisions(), idle, 'nothing is written while idle');

  const configMaps = fleet.cluster('north').client.informer('ConfigMap');
  const ownsZone = () => configMaps.get(ASSIGNMENT_CONFIG_MAP)?.metadata.labels?.[OWNS_ZONE_LABEL];
  t.ok(ownsZone());
  await fleet.hub.client.delete(SERVICE_EXPORTS.name, WEB);
  await rig.until('the imports are gone', () => !rig.imported('north') && !rig.imported('hub'));
  t.same(derivedAt(rig, 'north'), []);
  t.notOk(ownsZone());
});

test('services: an import is completed whichever write a leader dies after', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const { client } = rig.fleet.cluster('north');
  let deaths = 0;
  for (const kind of [
    'ConfigMap',
    'serviceimports.multicluster.x-k8s.io' as 'Pod',
    'Service',
    'EndpointSlice',
  ] as const) {
    const stop = client.informer(kind).subscribe(
      () => {
        stop();
        void rig.fleet.changeLeader('north').then(() => deaths++);
      },
      undefined,
      { changesOnly: true },
    );
  }
  await rig.startPod('hub', 'central');
  await rig.export('hub');
  await rig.until('four leaders have died', () => deaths === 4);
  await rig.answers('north', 'central');
  await rig.condition('north', 'import', 'Ready=Ready');
  t.equal(derivedAt(rig, 'north').length, 3, 'a Service, and a slice for each family');
});

test('services: local pods come first, also offline; then other sites, in turn', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  const [north, south] = [await rig.startPod('north', 'n'), await rig.startPod('south', 's')];
  await rig.export('south');
  await rig.answers('north', 's');
  const address = rig.imported('north')?.spec.ips?.[0];
  rig.fleet.cut('north');
  await rig.export('north');
  await rig.until('no gateway is on the path', () => rig.backend('north')?.host === north.ip);
  await rig.condition('north', 'export', 'Ready=Pending');
  t.same(rig.imported('north')?.spec.ips, [address], 'with the family of the local Service');
  rig.fleet.heal('north');
  await rig.condition('north', 'export', 'Ready=Exported');
  t.same([await rig.ask('hub'), await rig.ask('hub')].sort(), ['n', 's']);

  await north.setReady(false);
  await rig.answers('north', 's');
  await north.setReady(true);
  await rig.answers('hub', 'n');
  south.server.close();
  t.same([await rig.ask('hub'), await rig.ask('hub')], ['n', 'n'], 'a refusal fails over');
  north.server.close();
  t.equal(await rig.ask('hub'), 'refused');
  await rig.until('an event says why', () =>
    rig.fleet.hub.list('Event').some(({ message }) => message?.includes('no pod of north took it')),
  );
});

test('services: TCP keeps half-closes, resets and backpressure', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  let serve = (socket: Socket): unknown => socket.resume().end('up');
  await rig.startPod('south', 's', (socket) => serve(socket));
  await rig.export('south');
  await rig.answers('north', 'up');
  const open = async (): Promise<[Socket, Socket]> => {
    const accepted = Promise.withResolvers<Socket>();
    serve = accepted.resolve;
    return [rig.connect('north'), await accepted.promise];
  };

  // More than the kernel's buffers on the path hold.
  const payload = randomBytes(96 * 2 ** 20);
  const [client, server] = await open();
  client.end(payload);
  await rig.fleet.pass(1000);
  t.notOk(client.writableFinished, 'the sender waits for a pod that does not read');
  const received = await buffer(server.iterator({ destroyOnReturn: false }));
  server.end(hash('sha1', received));
  t.equal(String(await buffer(client)), hash('sha1', payload), 'the answer follows the half-close');

  const [victim, crashing] = await open();
  crashing.write('x');
  await once(victim, 'data');
  crashing.resetAndDestroy();
  t.match(await once(victim, 'error'), [{ code: 'ECONNRESET' }]);
});

test('services: neither one namespace nor one site takes all connections to a Service', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  await rig.startPod('south', 's', (socket) => socket.write('up'));
  const [one, other] = [await rig.startPod('north', 'a'), await rig.startPod('north', 'b')];
  await rig.export('south');
  await rig.until('both import it', () => rig.backend('north') && rig.backend('hub'));
  await rig.fleet.pass(30_000);
  const held: Socket[] = [];
  /** Connects until it is refused, and returns how often it was not. */
  const fill = async (at: string, from: string): Promise<number> => {
    for (let count = 0; ; count++) {
      const socket = rig.connect(at, {}, from);
      if (!(await once(socket, 'data').catch(() => false))) return count;
      held.push(socket);
    }
  };
  t.equal(await fill('north', one.ip), 90);
  t.equal(await fill('north', other.ip), 0, 'a pod of the same namespace');
  t.equal(await fill('north', CLIENT), 10, 'another client of the same site');
  t.equal(await fill('hub', CLIENT), 10, 'another cluster');
  await rig.until('the exporter names its limit', () =>
    rig.fleet
      .cluster('south')
      .list('Event')
      .some(({ message }) => message?.includes('limit of 110')),
  );
  held[0]?.resetAndDestroy();
  await rig.until('a place is free again', () => fill('north', other.ip));
});

test("services: NetworkPolicies hold for the pods of the leader's own node", async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const north = rig.fleet.cluster('north');
  await rig.startPod('north', 'n');
  await rig.export('north');
  await rig.answers('hub', 'n');
  const from = [{ ipBlock: { cidr: `${GATEWAY}/32` } }];
  for (const [name, rule, answer] of [
    ['all-pods', { from: [{ namespaceSelector: {} }] }, 'refused'],
    ['other-port', { from, ports: [{ port: 80 }] }, 'refused'],
    ['right', { from, ports: [{ port: 8080 }] }, 'n'],
  ] as const) {
    const policy = { metadata: { ...WEB, name }, spec: { podSelector: {}, ingress: [rule] } };
    await north.client.create('NetworkPolicy', structuredClone(policy) as never);
    t.equal(await rig.ask('hub'), answer, name);
  }
  const udp = { service: 'default/web', protocol: 'UDP', port: 80 } as const;
  await t.rejects(rig.requestAt('north', udp), /no ready pod/);
  await rig.until('an event names the policy', () =>
    north.list('Event').some(({ message }) => message?.includes('NetworkPolicy default/all-pods')),
  );
});

test('services: UDP keeps its datagrams whole, and leaves a pod that is not ready', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  const first = await rig.startPod('south', 'a');
  await rig.export('south');
  await rig.answers('north', 'a');
  const socket = createSocket('udp4');
  t.teardown(() => void socket.close());
  await once(socket.bind(0, CLIENT), 'listening');
  const exchange = async (datagram: string): Promise<string> => {
    socket.send(datagram, rig.backend('north', { port: 'udp' })?.port, GATEWAY);
    return String((await once(socket, 'message'))[0]);
  };
  for (const datagram of ['?', '', 'x'.repeat(60_000)])
    t.ok((await exchange(datagram)) === `a${datagram}`);
  await rig.startPod('south', 'b');
  await first.setReady(false);
  await rig.fleet.pass(5000);
  t.equal(await exchange('?'), 'b?');
  await rig.fleet.pass(70_000);
  const sockets = await runCommand('ss', ['-Hun', 'state', 'established']);
  t.equal(sockets, '', 'an idle flow has ended');
  t.equal(await exchange('?'), 'b?');
});

test('services: each pod of a headless Service has an address of its own', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const own = await rig.startPod('north', 'db-0');
  await rig.startPod('hub', 'db-1');
  const last = await rig.startPod('hub', 'db-2');
  for (const at of ['hub', 'north']) await rig.export(at, { clusterIP: 'None' });
  const host = (hostname: string, cluster = 'hub') => ({ host: { cluster, hostname } });
  await rig.answers('north', 'db-2', host('db-2'));
  for (let turn = 0; turn < 8; turn++) t.equal(await rig.ask('north', host('db-1')), 'db-1');
  t.equal(rig.backend('north', host('db-0', 'north'))?.host, own.ip);
  t.match(rig.imported('north')?.spec, { type: 'Headless', ips: undefined });
  await last.setReady(false);
  await rig.until(
    'its Service is gone',
    () => rig.fleet.cluster('north').list('Service').length === 3,
  );
});

test('services: with session affinity a client keeps its site and pod', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  for (const at of ['north', 'south']) {
    for (const index of [1, 2]) await rig.startPod(at, `${at}${index}`);
    await rig.export(at, { sessionAffinity: 'ClientIP' });
  }
  await rig.fleet.pass(30_000);
  const askAll = () =>
    Promise.all(Array.from({ length: 40 }, (_, n) => rig.ask('hub', {}, `10.244.0.${n + 1}`)));
  const answers = await askAll();
  t.same([...new Set(answers)].sort(), ['north1', 'north2', 'south1', 'south2']);
  t.same(await askAll(), answers);
});

test('services: in a conflict each port leads only to the clusters that have it', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  for (const at of ['hub', 'north']) await rig.startPod(at, at);
  await rig.export('north');
  await rig.fleet.pass(2000);
  await rig.export('hub', { ports: [{ port: 81, targetPort: 8080 }] });
  for (const at of ['hub', 'north']) {
    t.match(await rig.condition(at, 'export', 'Conflict=PortConflict'), 'that of "north"');
    await rig.answers(at, 'north');
    await rig.answers(at, 'hub', { port: 'unnamed-81' });
  }
});

test('services: what cannot be exported says why, and opens nothing', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const { client } = rig.fleet.cluster('north');
  for (const [spec, reason] of [
    [{ type: 'ExternalName', externalName: 'web.example' }, 'InvalidServiceType'],
    [{ selector: {} }, 'InvalidServiceType'],
    [{ ports: [...PORTS, { name: 's', port: 9, protocol: 'SCTP' }] }, 'UnsupportedProtocol'],
    [{ clusterIP: 'None', ports: [] }, 'UnsupportedPorts'],
    [null, 'NoService'],
  ] satisfies [ServiceSpec | null, string][]) {
    await rig.export('north', spec);
    await rig.condition('north', 'export', `Valid=${reason}`);
    t.equal(rig.imported('north'), undefined);
    await client.delete(SERVICE_EXPORTS.name, WEB);
    if (spec) await client.delete('Service', WEB);
  }
});

test('services: a site checks each request of the hub against its own exports', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const north = rig.fleet.cluster('north');
  await rig.startPod('north', 'n');
  await rig.export('north');
  await north.client.create('Service', {
    metadata: { ...WEB, name: 'private' },
    spec: { selector: { app: 'web' }, ports: PORTS },
  });
  await rig.answers('hub', 'n');
  const web = { service: 'default/web', protocol: 'TCP', port: 80 } as const;
  (await rig.requestAt('north', web)).abort();
  await t.rejects(rig.requestAt('north', { ...web, port: 8080 }), /no ready pod/);
  await t.rejects(rig.requestAt('north', { ...web, service: 'default/private' }), /no ready pod/);
  await t.rejects(rig.requestAt('north', { ...web, service: 'web' }), { code: 'stream-closed' });
});

test('services: an EndpointSlice cannot lead other clusters past the pods of its namespace', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} }, []);
  const [own, other] = [await rig.startPod('north', 'own'), await rig.startPod('hub', 'other')];
  await rig.export('north');
  const labels = {
    'kubernetes.io/service-name': 'web',
    'endpointslice.kubernetes.io/managed-by': 'endpointslice-controller.k8s.io',
  };
  const slice = (ip: string) => ({
    metadata: { ...WEB, labels },
    addressType: 'IPv4',
    ports: [{ name: 'tcp', port: 8080 }],
    endpoints: [{ addresses: [ip], targetRef: { kind: 'Pod', name: 'own' } }],
  });
  const { client } = rig.fleet.cluster('north');
  await client.create('EndpointSlice', slice(own.ip));
  await rig.answers('hub', 'own');
  await client.update('EndpointSlice', slice(other.ip));
  t.equal(await rig.ask('hub'), 'refused');
  await client.update('EndpointSlice', slice(own.ip));
  const ended = { type: 'merge', body: { status: { phase: 'Succeeded' } } } as const;
  await client.patch('Pod', { ...WEB, name: 'own' }, ended, { subresource: 'status' });
  t.equal(await rig.ask('hub'), 'refused', "an ended pod's address may be another's by now");
});

test('services: the hub chooses who exports and imports, and a site may opt out', async (t) => {
  const serviceAccount = { namespace: 'kube-system', name: 'powerless' };
  const rig = await ServicesRig.start(t, {
    north: {},
    south: {},
    off: { services: 'None' },
    wary: { serviceAccount },
  });
  await rig.setPolicy('exporting', null);
  await rig.startPod('north', 'n');
  await rig.export('north');
  t.match(
    await rig.condition('north', 'export', 'Ready=Failed'),
    'kubectl annotate namespace default',
  );
  t.equal(rig.imported('hub'), undefined);
  await rig.setPolicy('exporting', 'site=north');
  await rig.answers('south', 'n');
  await rig.condition('wary', 'import', 'Ready=NoServiceAccount');
  await rig.fleet.cluster('wary').client.create('ServiceAccount', { metadata: serviceAccount });
  t.match(
    await rig.condition('wary', 'import', 'Ready=ServiceRefused'),
    'cannot create resource "services"',
  );
  t.same(derivedAt(rig, 'wary'), []);
  t.equal(
    rig.fleet.cluster('off').client.definitionOutlines().get({ name: SERVICE_EXPORTS.name }),
    undefined,
  );

  await rig.setPolicy('importing', 'site in (');
  t.equal(await rig.ask('south'), 'refused', 'before the site is told');
  await rig.until('the import is gone', () => !rig.imported('south'));
  t.ok(rig.fleet.hub.list('Event').some(({ reason }) => reason === 'InvalidSiteSelector'));
  t.equal(await rig.ask('hub'), 'n');
  await rig.patch('north', HUBS.name, { name: 'hub', body: { spec: { services: 'Import' } } });
  await rig.condition('north', 'export', 'Valid=ExportsDisabled');
  await rig.until('the export is withdrawn', () => !rig.imported('hub'));
});

test('services: imports follow the namespace, other implementations, and leaving', async (t) => {
  const rig = await ServicesRig.start(t, { north: {}, south: {} });
  const key = { namespace: 'shop', name: 'web' };
  await rig.fleet.hub.client.create('Namespace', { metadata: { name: 'shop' } });
  await rig.export('hub', {}, key);
  await rig.fleet.pass(5000);
  for (const at of ['north', 'south']) {
    t.equal(rig.imported(at, key), undefined);
    await rig.fleet.cluster(at).client.create('Namespace', { metadata: { name: 'shop' } });
    await rig.until(`${at} imports`, () => rig.imported(at, key)?.spec.ips);
  }
  const body = { spec: { names: { shortNames: ['theirs'] } } };
  await rig.patch('north', 'CustomResourceDefinition', { name: SERVICE_EXPORTS.name, body });
  await rig.fleet.cluster('south').client.delete(HUBS.name, { name: 'hub' });
  for (const at of ['north', 'south'])
    await rig.until(
      `${at} has none left`,
      () => !rig.imported(at, key) && derivedAt(rig, at).length === 0,
    );
});

test('services: a hub that becomes a site takes part as that site, until it leaves', async (t) => {
  const rig = await ServicesRig.start(t, { north: {} });
  const exporters = () =>
    rig
      .imported('north')
      ?.status?.clusters?.map(({ cluster }) => cluster)
      .join();
  await rig.startPod('hub', 'central');
  await rig.export('hub');
  await rig.fleet.declare('hub', await rig.fleet.token(), { spec: { site: 'office' } });
  await rig.until('the site exports', () => exporters() === 'office');
  await rig.answers('north', 'central');
  await rig.fleet.hub.client.delete(HUBS.name, { name: 'hub' });
  await rig.until('the hub exports', () => exporters()?.includes('hub'));
  for (const at of ['north', 'hub']) await rig.answers(at, 'central');
});
