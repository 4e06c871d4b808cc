/** kube-scheduler with kube-apiserver and etcd, on copies of a lab's Nodes. */

import type { HostPlan } from '../../../src/lab/plan.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { ApiClient } from '../common/api-client.ts';
import { startBenchHosts } from '../common/hosts.ts';
import { type ControlPlanePrograms, startControlPlane } from '../kubernetes/control-plane.ts';
import type { Cost } from './figures.ts';
import { calmDown, costOf, DEADLINE_MS, schedule, WARM_UP_PODS } from './workload.ts';

/** The cost of creating and binding `pods`. */
export async function measureKubernetes(
  lab: string,
  programs: ControlPlanePrograms,
  { nodes, pods }: { readonly nodes: readonly Node[]; readonly pods: number },
): Promise<Cost> {
  const { hosts, end } = await startBenchHosts(lab, 1);
  try {
    // The controller manager would mark nodes without a kubelet as not ready.
    const { controllerManager: _, ...three } = programs;
    const servers = await startControlPlane(hosts[0] as HostPlan, three);
    const { target, pids } = servers;
    const client = new ApiClient(target, DEADLINE_MS);
    const measure = async () => {
      await client.send('POST', '/api/v1/namespaces/default/serviceaccounts', {
        metadata: { name: 'default' },
      });
      for (const node of nodes) await addNode(client, node);
      await schedule(client, target, WARM_UP_PODS);
      await calmDown(pids);
      return costOf(pids, () => schedule(client, target, pods));
    };
    return await Promise.race([measure(), servers.failed]).finally(() => {
      client.close();
      return servers.end();
    });
  } finally {
    await end();
  }
}

async function addNode(client: ApiClient, { metadata, spec, status }: Node): Promise<void> {
  const { name, labels, annotations } = metadata;
  await client.send('POST', '/api/v1/nodes', {
    metadata: { name, labels, annotations },
    spec,
    status,
  });
  // Admission has added the taint not-ready.
  await client.send('PATCH', `/api/v1/nodes/${name}`, { spec: { taints: spec.taints } });
}
