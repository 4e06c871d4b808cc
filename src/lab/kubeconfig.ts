/**
 * The kubeconfig of a lab's cluster. It has a context for each host, and its current context is a
 * host that answered when the file was written.
 */

import { chmod, chown, mkdir, stat, writeFile } from 'node:fs/promises';
import { callControl } from '../control/client.ts';
import { isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { joinHostPort } from '../lib/ip.ts';
import { sudoUser } from '../lib/sudo-user.ts';
import { kubeconfigPath, onlyCluster } from './cluster-plan.ts';
import { type HostPlan, type LabPlan, nodesOf } from './plan.ts';
import { controlSocketOf, type LabSession, onLab } from './session.ts';
import { labRoot } from './state.ts';
import { statusOf } from './status.ts';

export type Kubeconfig = {
  readonly clusters: readonly {
    readonly name: string;
    readonly cluster: { readonly server: string };
  }[];
  readonly users: readonly { readonly name: string }[];
  readonly [key: string]: unknown;
};

/** Returns text and path of the kubeconfig of `cluster` (default: the main one). */
export async function labKubeconfig(
  name: string,
  cluster?: string,
): Promise<{ readonly path: string; readonly text: string }> {
  return onLab(name, (lab) => writeKubeconfig(lab, cluster));
}

/**
 * Gets an administrator's kubeconfig from the first host that answers and writes it for all hosts.
 */
export async function writeKubeconfig(
  lab: LabSession,
  cluster?: string,
): Promise<{ readonly path: string; readonly text: string }> {
  const { parse, stringify } = await import('yaml');
  const plan = onlyCluster(lab.plan, cluster);
  const workers = await Promise.all(plan.hosts.map(statusOf)).then((all) =>
    all.flatMap((status) => (status?.role === 'worker' ? status.node : [])),
  );
  let failure: unknown;
  for (const host of nodesOf(plan)) {
    if (!(await isAlive(lab.processesOf(host).skein))) continue;
    try {
      const answer = await callControl<{ kubeconfig: string }>(controlSocketOf(host), {
        method: 'GET',
        path: '/kubeconfig',
      });
      const text = stringify(spreadContexts(plan, host, parse(answer.kubeconfig), workers));
      const path = kubeconfigPath(plan, cluster);
      await mkdir(plan.dir, { recursive: true, mode: 0o700 });
      await writeFile(path, text, { mode: 0o600 });
      await chmod(path, 0o600);
      await giveToSudoUser(plan, path);
      return { path, text };
    } catch (error) {
      failure = error;
    }
  }
  throw new SkeinError('peer-unreachable', 'no host of the lab answers', { cause: failure });
}

/** Gives the kubeconfig to the user who ran `sudo skein lab up`, so that kubectl needs no sudo. */
async function giveToSudoUser({ dir }: LabPlan, path: string): Promise<void> {
  const user = sudoUser();
  if (user === undefined) return;
  await chown(path, user.uid, user.gid);
  // The user's group may pass through the lab's directory, but neither list nor change it.
  await chown(dir, 0, user.gid);
  await chmod(dir, 0o710);
  await chmod(labRoot(), (await stat(labRoot())).mode | 0o011);
}

/** Copies the single cluster and context of a kubeconfig for every host. Pure. */
export function spreadContexts(
  plan: LabPlan,
  current: HostPlan,
  config: Kubeconfig,
  workers: readonly string[] = [],
): Kubeconfig {
  const cluster = config.clusters[0]?.cluster;
  const user = config.users[0]?.name;
  if (!cluster || !user) throw new SkeinError('config-invalid', 'the kubeconfig names no cluster');
  const port = new URL(cluster.server).port;
  return {
    ...config,
    clusters: nodesOf(plan).map((host) => ({
      name: host.name,
      cluster: {
        ...cluster,
        server: `https://${joinHostPort(host.address, port)}`,
        // The server's certificate does not name this address if the host is a worker, which
        // forwards to a replica, or if it is behind NAT. So verify the name `kubernetes` instead.
        ...((workers.includes(host.name) || host.nat) && { 'tls-server-name': 'kubernetes' }),
      },
    })),
    contexts: nodesOf(plan).map((host) => ({
      name: host.name,
      context: { cluster: host.name, user },
    })),
    'current-context': current.name,
  };
}
