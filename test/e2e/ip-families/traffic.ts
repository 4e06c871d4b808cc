/** Every way to reach a pod, in each family of the lab. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Test } from 'tap';
import { loadLab } from '../../../src/lab/state.ts';
import { familyOf, hostCidr, joinHostPort, ofFamily } from '../../../src/lib/ip.ts';
import { SERVER_PORT } from '../conformance/clients.ts';
import { waitFor } from '../support/cluster.ts';
import {
  type Answers,
  answersAt,
  ask,
  createService,
  expectAnswers,
  type Fixture,
  HOST_PORT,
  ipsOf,
  NAMESPACE,
} from './fixture.ts';

const POOL_DEFINITION = new URL(
  '../../../agents/cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
);
const GATEWAY_PORT = 8081;
const BOTH = { ipFamilyPolicy: 'PreferDualStack' };

/** Pods reach each other without NAT. */
export async function podToPod(t: Test, fixture: Fixture): Promise<void> {
  const { client, server } = fixture;
  const pod = answersAt(ipsOf(server), SERVER_PORT, server.name);
  for (const ip of ipsOf(server)) {
    pod[`http://${joinHostPort(ip, SERVER_PORT.http)}/client`] =
      `${ofFamily(ipsOf(client), familyOf(ip))}`;
  }
  await expectAnswers(t, fixture, { pod });
}

/** A server outside the cluster, on the lab's link, sees the address of the pod's node. */
export async function egress(t: Test, fixture: Fixture): Promise<void> {
  const { cluster } = fixture;
  const urls: string[] = [];
  for (const { uplinkAddress } of (await loadLab(cluster.name)).plan.subnets) {
    const server = createServer(({ socket }, response) => response.end(socket.remoteAddress));
    t.teardown(() => server.close());
    await once(server.listen(0, uplinkAddress), 'listening');
    urls.push(`http://${joinHostPort(uplinkAddress, (server.address() as AddressInfo).port)}`);
  }
  t.strictSame(Object.values(await ask(fixture, 'pod', urls)), cluster.addresses('node1'));
}

/** Each ipFamilyPolicy gets its families, and every cluster IP answers. */
export async function clusterIps(t: Test, fixture: Fixture): Promise<void> {
  const { families } = fixture.cluster;
  const ips: string[] = [];
  const create = async (name: string, spec: object) => {
    const { clusterIPs = [] } = (await createService(fixture, name, spec)).spec ?? {};
    ips.push(...clusterIPs);
    return clusterIPs.map(familyOf);
  };
  t.strictSame(await create('plain', {}), [families[0]]);
  t.strictSame(await create('single', { ipFamilies: ['IPv6'] }), ['IPv6']);
  t.strictSame(await create('prefer', BOTH), families);
  const required = create('require', { ipFamilyPolicy: 'RequireDualStack', ipFamilies: ['IPv6'] });
  if (families.length === 2) t.strictSame(await required, ['IPv6', 'IPv4']);
  else await t.rejects(required, { code: 422, body: /spec\.ipFamilyPolicy/ });
  await expectAnswers(t, fixture, {
    pod: answersAt(ips, { http: 80, udp: 80 }, fixture.server.name),
  });
}

/** A host port, a node port, and a load balancer without a pool. */
export async function portsOfNodes(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, server } = fixture;
  const nodes = cluster.hosts.flatMap((host) => cluster.addresses(host));
  const { spec } = await createService(fixture, 'nodes', { ...BOTH, type: 'LoadBalancer' });
  const answers = {
    ...answersAt(cluster.addresses('node2'), { http: HOST_PORT }, server.name),
    ...answersAt(nodes, { http: spec?.ports?.[0]?.nodePort ?? 0 }, server.name),
    ...answersAt(nodes, { http: 80 }, server.name),
  };
  await expectAnswers(t, fixture, { pod: answers, outside: answers });
  t.strictSame(await ingressOf(fixture, 'nodes'), nodes.toSorted());
}

/** A load balancer with an address of a pool in each family. */
export async function poolAddresses(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, server } = fixture;
  const ips = cluster.families.map((family) => cluster.spareAddress(0, family));
  const pool = {
    apiVersion: 'skein.io/v1',
    kind: 'AddressPool',
    metadata: { name: 'lab' },
    spec: { addresses: ips.map(hostCidr), autoAssign: false },
  };
  await cluster.kubectl(['apply', '-f', POOL_DEFINITION.pathname]);
  await waitFor('the kind AddressPool', () => cluster.apply(JSON.stringify(pool)));
  await createService(fixture, 'pooled', { ...BOTH, type: 'LoadBalancer' });
  await cluster.kubectl([
    'annotate',
    '-n',
    NAMESPACE,
    'service/pooled',
    'skein.io/address-pool=lab',
  ]);
  const answers = answersAt(ips, { http: 80 }, server.name);
  await expectAnswers(t, fixture, { outside: answers, pod: answers });
  t.strictSame(await ingressOf(fixture, 'pooled'), ips);
}

/** The proxy listens in each family, and reaches a Service that has IPv6 endpoints only. */
export async function gateway(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, server } = fixture;
  await createService(fixture, 'routed', { ipFamilies: ['IPv6'] });
  const metadata = { name: 'web', namespace: NAMESPACE };
  const listeners = [{ name: 'http', port: GATEWAY_PORT, protocol: 'HTTP' }];
  const rules = [{ backendRefs: [{ name: 'routed', port: 80 }] }];
  for (const object of [
    { kind: 'Gateway', spec: { gatewayClassName: 'skein', listeners } },
    { kind: 'HTTPRoute', spec: { parentRefs: [metadata], rules } },
  ]) {
    const apiVersion = 'gateway.networking.k8s.io/v1';
    await cluster.apply(JSON.stringify({ apiVersion, metadata, ...object }));
  }
  const nodes = cluster.hosts.flatMap((host) => cluster.addresses(host));
  const answers = answersAt(nodes, { http: GATEWAY_PORT }, server.name);
  await expectAnswers(t, fixture, { outside: answers, pod: answers });
}

async function ingressOf({ pods }: Fixture, name: string): Promise<string[]> {
  const { status } = await pods.core.readNamespacedService({ namespace: NAMESPACE, name });
  return (status?.loadBalancer?.ingress ?? []).map(({ ip = '' }) => ip).sort();
}

/** A, AAAA and PTR records, and a request by a short name. */
export async function names(t: Test, fixture: Fixture): Promise<void> {
  const { spec } = await createService(fixture, 'named', BOTH);
  await createService(fixture, 'headless', { ...BOTH, clusterIP: 'None' });
  const zone = `${NAMESPACE}.svc.cluster.local`;
  const pod: Answers = { 'http://named': fixture.server.name };
  for (const [type, family] of [
    ['A', 'IPv4'],
    ['AAAA', 'IPv6'],
  ] as const) {
    pod[`dns:named.${zone}?${type}`] = ofFamily(spec?.clusterIPs ?? [], family) ?? '';
    pod[`dns:headless.${zone}?${type}`] = ofFamily(ipsOf(fixture.server), family) ?? '';
  }
  for (const ip of spec?.clusterIPs ?? []) pod[`dns:${ip}?PTR`] = `named.${zone}`;
  await expectAnswers(t, fixture, { pod });
}

/** A policy that leaves UDP open only to the client's IPv6 address, then to no one. */
export async function policy(t: Test, fixture: Fixture): Promise<void> {
  const { cluster, client, server, seen } = fixture;
  const allow = (...rules: object[]) => {
    const ingress = [{ ports: [{ port: SERVER_PORT.http }] }, ...rules];
    return cluster.apply(
      JSON.stringify({
        apiVersion: 'networking.k8s.io/v1',
        kind: 'NetworkPolicy',
        metadata: { name: 'server', namespace: NAMESPACE },
        spec: { podSelector: { matchLabels: { app: 'server' } }, ingress },
      }),
    );
  };
  const urls = Object.keys(seen.pod).filter((url) => url.startsWith('udp:'));
  t.ok(urls.length > 0, 'UDP was answered before');
  const openAt = (isOpen: (url: string) => boolean) => ({
    pod: Object.fromEntries(urls.map((url) => [url, isOpen(url) ? server.name : ''])),
  });
  const cidr = hostCidr(ofFamily(ipsOf(client), 'IPv6') ?? '');
  await allow({ from: [{ ipBlock: { cidr } }] });
  await expectAnswers(
    t,
    fixture,
    openAt((url) => url.includes('[')),
  );
  await allow({ from: [{ ipBlock: { cidr: '::/0', except: [cidr] } }] });
  await expectAnswers(
    t,
    fixture,
    openAt(() => false),
  );
}
