/** The ingress controller against the API in memory, with two nodes whose proxies the test plays. */

import type { Test } from 'tap';
import { createIngressController } from '../../../../agents/cluster/ingress/ingress-controller.ts';
import { slicesOf } from '../../../../agents/common/load-balancers.ts';
import { PROXY_ANNOTATION } from '../../../../agents/common/routing/ingress-services.ts';
import { parseKey } from '../../../../src/client/keys.ts';
import type { KindMap, KindName } from '../../../../src/client/types.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import type { Ingress } from '../../../../src/resources/generated/kinds.ts';
import { node, TestCluster } from '../support.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../agents/cluster/ingress/reconcile-routing.ts';

export const SHARED = 'kube-system/skein-ingress';
export const TUNNELS = { a: '10.244.1.0', b: '10.244.2.0' } as const;

export function ingress(name: string, annotations: Record<string, string> = {}): Ingress {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const http = { paths: [{ path: '/', pathType: 'Prefix', backend }] };
  return {
    metadata: { namespace: 'default', name, annotations },
    spec: { ingressClassName: 'skein', rules: [{ host: `${name}.test`, http }] },
  };
}

export async function startWorld(t: Test) {
  const cluster = await TestCluster.start({ namespaces: ['default', 'kube-system'] });
  t.teardown(() => cluster.stop());
  const { client, clock, random } = cluster;
  const settle = async (write?: Promise<unknown>) => {
    await write;
    await cluster.pass(100);
  };
  const get = <K extends KindName>(kind: K, key: string) =>
    client.informer(kind).get(parseKey(key));
  const patch = (kind: KindName, key: string, body: object) => {
    const part = 'status' in body ? ({ subresource: 'status' } as const) : {};
    return settle(client.patch(kind, parseKey(key), { type: 'merge', body }, part));
  };
  const report = (name: keyof typeof TUNNELS, ports: readonly number[], failure?: string) => {
    const text = JSON.stringify({ addresses: [TUNNELS[name]], ports, failure });
    return patch('Node', name, { metadata: { annotations: { [PROXY_ANNOTATION]: text } } });
  };
  for (const name of ['a', 'b'] as const) {
    await client.create('Node', { ...node(name), spec: { podCIDRs: [`${TUNNELS[name]}/24`] } });
    await client.updateStatus('Node', node(name));
    await report(name, []);
  }
  const web = { metadata: parseKey('default/web'), spec: { ports: [{ port: 80 }] } };
  await client.create('Service', web as KindMap['Service']);
  return {
    cluster,
    client,
    settle,
    get,
    patch,
    report,
    create: (kind: KindName, object: object) =>
      settle(client.create(kind, object as KindMap[KindName])),
    remove: (kind: KindName, key: string) => settle(client.delete(kind, parseKey(key))),
    /** Starts the controller in a new term. */
    async lead() {
      await cluster.lead();
      const controller = createIngressController({ client, clock, random, logger });
      const actor = cluster.spawn(`ingress-${cluster.term}`, controller, cluster.term);
      await settle();
      return actor;
    },
    /** Plays the load balancer. */
    assign: (key: string, ip: string) =>
      patch('Service', key, { status: { loadBalancer: { ingress: [{ ip }] } } }),
    /** `<port's name>:<number> <addresses>` for each slice of a Service. */
    endpoints(key: string): string[] {
      const service = get('Service', key);
      return (service ? slicesOf(client, service) : [])
        .map(({ ports, endpoints }) => {
          const named = (ports ?? []).map(({ name, port }) => `${name}:${port}`);
          return `${named} ${(endpoints ?? []).map(({ addresses }) => addresses)}`.trim();
        })
        .sort();
    },
    /** `<count> <reason>: <message>` for each event of an object. */
    events: (name: string) =>
      cluster
        .list('Event')
        .filter(({ involvedObject }) => involvedObject.name === name)
        .map(({ count, reason, message }) => `${count} ${reason}: ${message}`),
  };
}
