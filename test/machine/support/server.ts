/** A guest on which an administrator has followed the README: a cluster of one node. */

import { writeFile } from 'node:fs/promises';
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import type { Test } from 'tap';
import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import type { LabPlan } from '../../../src/lab/plan.ts';
import { builtPackage } from '../../e2e/support/built-package.ts';
import { TestCluster, waitFor } from '../../e2e/support/cluster.ts';
import { startEmptyLab } from '../../e2e/support/empty-lab.ts';
import { choose } from '../../e2e/support/suites.ts';
import { GUEST_DEADLINE_MS, Guest } from './guest.ts';
import { IMAGE_ARCHIVE, installSkein } from './install.ts';
import type { Kernel } from './kernels.ts';
import { runtimeOf } from './runtimes.ts';

type ServerOptions = {
  /** Names the lab. */
  readonly name: string;
  readonly kernel: Kernel;
  /** Default: that of every guest. */
  readonly memoryMib?: number;
};

/** Runs the command that follows as the administrator, who is not root. */
export const AS_USER = 'runuser -u ada --';

const ADD_USER = "useradd -m ada; echo 'ada ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ada";

/** kubectl runs on this machine, which is faster; all else goes through `guest`. */
export class Server extends TestCluster {
  readonly guest: Guest;
  readonly runtimeName: RuntimeName;
  /** What `skein up` has printed. */
  welcome = '';

  private constructor(plan: LabPlan, guest: Guest, runtime: RuntimeName) {
    super(plan.name, plan);
    this.guest = guest;
    this.runtimeName = runtime;
  }

  /** Boots a guest in a new lab, installs the package and starts a node; all is removed with `t`. */
  static async boot(t: Test, { name, kernel, memoryMib }: ServerOptions): Promise<Server> {
    t.setTimeout(0);
    const { plan } = await startEmptyLab(t, name, 1);
    const guest = await Guest.open(name, 'node1', kernel);
    await Promise.all([guest.powerOn(memoryMib), builtPackage()]);
    const server = new Server(plan, guest, await runtimeOf(guest));
    // In a slow boot the wait for the network times out. Only later failures can be Skein's.
    await guest.run('systemctl reset-failed');
    await installSkein(guest);
    await guest.run(ADD_USER);
    server.welcome = await guest.type(`${AS_USER} sudo skein up`);
    if (server.runtimeName === 'containerd') await guest.run(`skein image load ${IMAGE_ARCHIVE}`);
    await writeFile(server.kubeconfig, await guest.run('cat /home/ada/.kube/config'));
    return server;
  }

  /** Polls until a pod is as `holds` wants it, and returns it. An error quotes its last status. */
  podWhen(name: string, what: string, holds: (pod: V1Pod) => unknown): Promise<V1Pod> {
    return eventually(`pod ${name} to ${what}`, async () => {
      const pod = await this.get<V1Pod>('pod', name);
      if (holds(pod)) return pod;
      throw new Error(JSON.stringify(pod.status));
    });
  }

  /** Runs a shell command in a pod; resolves with the trimmed output. */
  async inPod(name: string, command: string): Promise<string> {
    const args = ['exec', name, '--', 'sh', '-ec', command];
    return (await this.kubectl(args, { deadlineMs: GUEST_DEADLINE_MS })).trim();
  }

  /** Waits until the node is Ready by a report of the running boot. */
  async ready(): Promise<void> {
    const bootId = await this.guest.bootId();
    await eventually('the node to be Ready', async () => {
      const { status } = await this.get<V1Node>('node', this.guest.plan.name);
      const ready = status?.conditions?.find(({ type }) => type === 'Ready');
      if (status?.nodeInfo?.bootID === bootId && ready?.status === 'True') return true;
      throw new Error(JSON.stringify([status?.nodeInfo, ready]));
    });
  }
}

/**
 * Boots a server and runs the suites that the command line names, or else all, one after another.
 * Unlike a lab, it is not replaced after a failed suite: that takes minutes.
 */
export async function runOnServer(
  t: Test,
  options: ServerOptions,
  suites: Record<string, (t: Test, server: Server) => Promise<void>>,
): Promise<void> {
  const chosen = choose(suites, process.argv.slice(2));
  const server = await Server.boot(t, options);
  for (const [name, suite] of chosen) await t.test(name, { timeout: 0 }, (t) => suite(t, server));
}

/** `waitFor`, with the deadline of a guest. */
export function eventually<T>(
  what: string,
  probe: () => Promise<T | undefined | false>,
): Promise<T> {
  return waitFor(what, probe, GUEST_DEADLINE_MS);
}
