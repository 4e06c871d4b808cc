/** Kubernetes' four servers on one host: etcd, kube-apiserver, scheduler and controller manager. */

import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { ApiClient } from '../common/api-client.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import {
  findKubePrograms,
  type KubeApiServer,
  type KubePrograms,
  startKubeApiServer,
} from './kube-apiserver.ts';

export type ControlPlanePrograms = KubePrograms & {
  readonly scheduler: string;
  readonly controllerManager: string;
};

/** By default the scheduler sends at most 50 requests a second, and the controller manager 20. */
const WITHOUT_RATE_LIMITS = ['--kube-api-qps=100000', '--kube-api-burst=100000'];

/**
 * Looks for the scheduler and the controller manager in kube-apiserver's folder. Throws if a
 * program is missing.
 */
export async function findControlPlane(
  pathOf: NetworkBenchOptions['pathOf'],
): Promise<ControlPlanePrograms> {
  const programs = await findKubePrograms(pathOf('kube-apiserver'), pathOf('etcd'));
  const beside = async (name: string): Promise<string> => {
    const path = join(dirname(programs.apiServer), name);
    await runCommand(path, ['--version']).catch(() => {
      throw new Error(`there is no ${name} beside ${programs.apiServer}`);
    });
    return path;
  };
  return {
    ...programs,
    scheduler: await beside('kube-scheduler'),
    controllerManager: await beside('kube-controller-manager'),
  };
}

/**
 * Resolves when all servers are working. The controller manager is started only if `programs` has
 * one. The API listens on the host's address.
 */
export async function startControlPlane(
  host: HostPlan,
  programs: Omit<ControlPlanePrograms, 'controllerManager'> & Partial<ControlPlanePrograms>,
  etcdDirectory?: string,
): Promise<KubeApiServer> {
  const server = await startKubeApiServer(host, programs, { address: host.address, etcdDirectory });
  const client = new ApiClient(server.target);
  const wait = (path: string, word: string) =>
    Promise.race([client.pollUntil(path, word), server.failed]);
  try {
    await wait('/readyz', 'ok');
    const kubeconfig = await writeKubeconfig(server);
    const flags = [`--kubeconfig=${kubeconfig}`, '--secure-port=0', ...WITHOUT_RATE_LIMITS];
    await server.add('kube-scheduler', [programs.scheduler, ...flags]);
    await wait('/apis/coordination.k8s.io/v1/namespaces/kube-system/leases', 'kube-scheduler');
    if (programs.controllerManager === undefined) return server;
    await server.add('kube-controller-manager', [
      programs.controllerManager,
      ...flags,
      `--root-ca-file=${server.files.ca}`,
      `--service-account-private-key-file=${server.files.key}`,
      // It creates this directory, by default below /usr.
      `--flex-volume-plugin-dir=${server.files.directory}/volume-plugins`,
    ]);
    await wait('/api/v1/namespaces/default/serviceaccounts/default', 'default');
    return server;
  } catch (error) {
    await server.end();
    throw error;
  } finally {
    client.close();
  }
}

async function writeKubeconfig({ target, files }: KubeApiServer): Promise<string> {
  const { host, port, cert, key } = target;
  const cluster = { server: `https://${host}:${port}`, 'certificate-authority': files.ca };
  const user = { 'client-certificate-data': btoa(cert), 'client-key-data': btoa(key) };
  const name = 'bench';
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster }],
    users: [{ name, user }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    'current-context': name,
  };
  const path = `${files.directory}/kubeconfig`;
  await writeFile(path, JSON.stringify(config), { mode: 0o600 });
  return path;
}
