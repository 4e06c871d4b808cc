/** A new cluster of three Skein nodes, and three kube-apiservers with etcd on the same hosts. */

import { setTimeout as pause } from 'node:timers/promises';
import { labDown, planOf, readState } from '../../../src/lab/index.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { ApiClient } from '../common/api-client.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import { rolesOf } from '../common/roles.ts';
import { statusOf } from '../consensus/kv-client.ts';
import { type KubePrograms, startKubeApiServer } from '../kubernetes/kube-apiserver.ts';

export type Product = 'Kubernetes' | 'Skein';

/** The cluster of one product. */
export type Site = {
  readonly product: Product;
  /** The API on each host. */
  readonly targets: readonly LoadTarget[];
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
  /** Returns the index of the host on which Raft's leader runs. Throws if there is none. */
  leader(): Promise<number>;
};

export type SitePrograms = KubePrograms & { readonly skein: string };

const LAB = 'bench-three';
const HOSTS = 3;
const VOTERS_MS = 60_000;
const POLL_MS = 250;

/** Resolves when both products are ready. `cleanup` removes them, also after a failed start. */
export async function startSites(
  cleanup: AsyncDisposableStack,
  programs: SitePrograms,
): Promise<Site[]> {
  cleanup.defer(() => labDown(LAB, () => {}));
  const lab = await startBenchLab(LAB, HOSTS, { program: programs.skein, images: false });
  const state = await readState(LAB);
  if (!state) throw new Error(`lab ${LAB} is gone`);
  const { hosts } = planOf(LAB, state);
  return [await startKubernetes(cleanup, hosts, programs), await skeinSite(lab, hosts)];
}

async function skeinSite(lab: BenchLab, hosts: readonly HostPlan[]): Promise<Site> {
  // Wait until all nodes are voters. A node joins as a learner, and writes do not wait for
  // learners.
  const endMs = performance.now() + VOTERS_MS;
  while ((await rolesOf(lab.name)).learners.length > 0) {
    if (performance.now() > endMs) throw new Error(`not all nodes of lab ${lab.name} vote`);
    await pause(POLL_MS);
  }
  return {
    product: 'Skein',
    targets: hosts.map((_, at) => lab.target(at)),
    pids: await Promise.all(hosts.map(({ name }) => lab.skeinPid(name))),
    async leader() {
      const { leader } = await rolesOf(lab.name);
      return hosts.findIndex(({ name }) => name === leader);
    },
  };
}

/** As kubeadm lays it out: each API server uses the member of etcd on its own host. */
async function startKubernetes(
  cleanup: AsyncDisposableStack,
  hosts: readonly HostPlan[],
  programs: KubePrograms,
): Promise<Site> {
  const servers = await Promise.all(
    hosts.map(async (host) => {
      const options = { address: host.address, etcdHosts: hosts };
      return cleanup.adopt(await startKubeApiServer(host, programs, options), (one) => one.end());
    }),
  );
  for (const { target, failed } of servers) {
    const client = cleanup.adopt(new ApiClient(target), (one) => one.close());
    await Promise.race([client.pollUntil('/readyz', 'ok'), failed]);
  }
  return {
    product: 'Kubernetes',
    targets: servers.map(({ target }) => target),
    pids: servers.flatMap(({ pids }) => pids),
    async leader() {
      const seen = await Promise.all(servers.map(({ etcd }) => statusOf(etcd)));
      const at = seen.findIndex((status) => status && status.member === status.leader);
      if (at < 0) throw new Error('etcd has no leader');
      return at;
    },
  };
}
