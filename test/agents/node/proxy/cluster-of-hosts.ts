/** Services for two hosts with real network agents, and the hosts. */

import type { EndpointSlice, Service } from '../../../../src/resources/generated/kinds.ts';
import { TwoHosts } from '../../../support/two-hosts.ts';

type Port = { readonly port: number; readonly nodePort?: number; readonly protocol?: string };

export function service(name: string, clusterIP: string, port: Port, more: object = {}): Service {
  return {
    metadata: { namespace: 'default', name },
    spec: {
      type: port.nodePort ? 'NodePort' : 'ClusterIP',
      clusterIP,
      clusterIPs: [clusterIP],
      ports: [{ protocol: 'TCP', ...port }],
      ...more,
    },
  };
}

type Placement = { readonly ip: string; readonly node: string; readonly conditions?: object };

export function slice(name: string, places: readonly Placement[], protocol = 'TCP'): EndpointSlice {
  return {
    metadata: {
      namespace: 'default',
      name: `${name}-1`,
      labels: { 'kubernetes.io/service-name': name },
    },
    addressType: 'IPv4',
    ports: [{ port: 8080, protocol }],
    endpoints: places.map(({ ip, node, conditions }) => ({
      addresses: [ip],
      nodeName: node,
      conditions: { ready: true, ...conditions },
    })),
  };
}

/** Two hosts with a server pod each (one on a, two on b) and the proxy running on a, which looks after its table that often. */
export async function cluster(
  verifyMs: number | 'no proxy' = 200,
): Promise<{ hosts: TwoHosts; one: string; two: string }> {
  const hosts = new TwoHosts();
  await hosts.start();
  const one = await hosts.addPod('a', 'one');
  const two = await hosts.addPod('b', 'two');
  await hosts.serve('one', 8080);
  await hosts.serve('two', 8080);
  if (verifyMs !== 'no proxy') await hosts.act('a', { do: 'proxy', nodeName: 'a', verifyMs });
  return { hosts, one, two };
}
