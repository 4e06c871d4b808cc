/** The controller and the announcers of two nodes against the API in memory. */

import type { Test } from 'tap';
import {
  balancerCondition,
  ingressIps,
  portKey,
} from '../../../../agents/common/load-balancers.ts';
import { runAnnouncer } from '../../../../agents/node/announcer/announcer.ts';
import type { Announcement } from '../../../../agents/node/announcer/plan.ts';
import { parseKey } from '../../../../src/client/keys.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import type { Service } from '../../../../src/resources/generated/kinds.ts';
import { node, TestCluster } from '../support.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/cluster/load-balancer/reconcile-services.ts';

type Fields = Service['spec'] & { readonly annotations?: Record<string, string> };

export const [A, B] = ['192.0.2.1', '192.0.2.2'];
export const RESERVED = {
  nodes: [
    { name: 'a', addresses: [A], ports: [{ protocol: 'TCP' as const, port: 6443, use: 'API' }] },
  ],
  ranges: [{ cidr: '10.244.0.0/16', of: 'pods' }],
};
/** `name` or `namespace/name`. */
export const key = (name: string) => parseKey(name.includes('/') ? name : `default/${name}`);
export const internal = (...ips: string[]) =>
  ips.map((address) => ({ type: 'InternalIP', address }));

/** Starts nodes a and b, with the addresses A and B. */
export async function start(t: Test) {
  const cluster = await TestCluster.start({
    agents: { loadBalancer: { clusterAddresses: () => RESERVED } },
  });
  const { client, clock, random } = cluster;
  const announced: Record<string, string[]> = {};
  const opened: Record<string, string[]> = {};
  const stops = new Map<string, AbortController>();
  const kill = (name: string) => stops.get(name)?.abort();
  const run = (nodeName: string, enabled = true) => {
    kill(nodeName);
    const stop = new AbortController();
    stops.set(nodeName, stop);
    const sync = async (list: readonly Announcement[]) => {
      announced[nodeName] = list.map(({ address }) => address);
      opened[nodeName] = list.flatMap(({ ports }) => ports.map(portKey)).sort();
      return [];
    };
    const listeningPorts = async () => new Set(nodeName === 'b' ? ['TCP/25'] : []);
    const deps = {
      client,
      clock,
      random,
      logger,
      events: { event() {} },
      routers: { sync },
      listeningPorts,
    };
    void runAnnouncer(deps, { nodeName, enabled, signal: stop.signal });
  };
  t.teardown(() => {
    for (const stop of stops.values()) stop.abort();
    return cluster.stop();
  });
  const settle = async (write?: Promise<unknown>) => {
    await write;
    await cluster.pass(200);
  };
  const patch = (kind: KindName, name: string, body: object) =>
    settle(
      client.patch(
        kind,
        key(name),
        { type: 'merge', body },
        'status' in body ? { subresource: 'status' } : {},
      ),
    );
  for (const [name, ip] of Object.entries({ a: A, b: B })) {
    await client.create('Node', node(name));
    await patch('Node', name, { status: { ...node(name).status, addresses: internal(ip) } });
    run(name);
  }
  await cluster.lead('load-balancer');
  const get = (name: string) => client.informer('Service').get(key(name)) as Service;
  const ips = (name: string) => ingressIps(get(name));
  const why = (name: string) => balancerCondition(get(name))?.message;
  const add = async (name: string, port: number, { annotations = {}, ...more }: Fields = {}) => {
    const spec = { type: 'LoadBalancer', ports: [{ port }], ...more };
    await settle(client.create('Service', { metadata: { ...key(name), annotations }, spec }));
    return ips(name);
  };
  const addEndpoint = (name: string, nodeName: string) => {
    const metadata = { ...key(name), labels: { 'kubernetes.io/service-name': name } };
    const endpoints = [{ addresses: ['10.244.0.5'], nodeName }];
    return settle(client.create('EndpointSlice', { metadata, addressType: 'IPv4', endpoints }));
  };
  return {
    cluster,
    client,
    announced,
    opened,
    run,
    kill,
    settle,
    patch,
    get,
    ips,
    why,
    add,
    addEndpoint,
  };
}
