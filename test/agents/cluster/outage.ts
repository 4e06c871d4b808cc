/** A cluster of fake nodes whose machines a test takes away, with the controllers of Deployments. */

import type { Test } from 'tap';
import { isPodActive, isPodReady } from '../../../agents/cluster/common/pods.ts';
import { SKEIN_DOWN_MESSAGE } from '../../../agents/common/host-state.ts';
import type { Deployment, NodeCondition, Pod } from '../../../agents/common/kinds.ts';
import { TAINT_UNREACHABLE } from '../../../agents/common/taints.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { FakeNodes, node, TestCluster, type TestClusterOptions } from './support.ts';

export type OutageOptions = TestClusterOptions & {
  /** Default: a, b and c. */
  readonly nodes?: readonly string[];
  /** Controllers besides those that run a Deployment. */
  readonly also?: readonly string[];
};

export class Outage {
  readonly cluster: TestCluster;
  readonly nodes: FakeNodes;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.nodes = new FakeNodes(cluster);
  }

  static async start(t: Test, options: OutageOptions = {}): Promise<Outage> {
    const outage = new Outage(await TestCluster.start(options));
    t.teardown(() => outage.cluster.stop());
    await outage.nodes.register(...(options.nodes ?? ['a', 'b', 'c']).map((name) => node(name)));
    await outage.cluster.lead('scheduler', 'replicaset', 'deployment', ...(options.also ?? []));
    return outage;
  }

  /** Starts the Deployment while only the nodes `on` take pods. */
  async deploy(deployment: Deployment, on: readonly string[]): Promise<void> {
    const { cluster } = this;
    const names = cluster.list('Node').map(({ metadata }) => metadata.name);
    const others = names.filter((name) => !on.includes(name));
    for (const name of others) await this.cordon(name, true);
    await cluster.client.create('Deployment', deployment);
    const { name } = deployment.metadata;
    await cluster.until(
      `${name} is ready`,
      () => this.status(name).readyReplicas === deployment.spec.replicas,
    );
    for (const other of others) await this.cordon(other, false);
  }

  async cordon(name: string, unschedulable: boolean): Promise<void> {
    const body = { spec: { unschedulable } };
    await this.cluster.client.patch('Node', { name }, { type: 'merge', body });
  }

  /** Writes what the node lifecycle controller writes when machines are lost, in its order. */
  async lose(...names: string[]): Promise<void> {
    for (const name of names) this.nodes.kill(name);
    for (const name of names) await this.#setReady(name, { status: 'Unknown', message: 'silent' });
    for (const name of names) await this.#taint(name, true);
    for (const pod of this.pods()) {
      if (names.includes(pod.spec.nodeName ?? '')) await this.nodes.setReady(pod, false);
    }
  }

  async loseProcess(name: string): Promise<void> {
    await this.#setReady(name, { status: 'Unknown', message: SKEIN_DOWN_MESSAGE });
    await this.#taint(name, true);
  }

  /** The node is Ready again. Its pods are not, until the test says so. */
  async bringBack(name: string): Promise<void> {
    this.nodes.revive(name);
    await this.#setReady(name, { status: 'True', message: 'ready' });
    await this.#taint(name, false);
  }

  /** The pods that are neither finished nor terminating. */
  pods(app?: string): Pod[] {
    const isOfApp = ({ metadata }: Pod) => app === undefined || metadata.labels?.['app'] === app;
    return this.cluster.list('Pod').filter((pod) => isPodActive(pod) && isOfApp(pod));
  }

  /** The nodes of the Ready pods, sorted. */
  readyOn(app?: string): string[] {
    return this.pods(app)
      .filter(isPodReady)
      .map(({ spec }) => spec.nodeName ?? '')
      .sort();
  }

  status(name: string): NonNullable<Deployment['status']> {
    const deployments = this.cluster.client.informer('Deployment');
    return deployments.get({ namespace: 'default', name })?.status ?? {};
  }

  async #setReady(name: string, news: Pick<NodeCondition, 'status' | 'message'>): Promise<void> {
    const lastTransitionTime = isoSeconds(this.cluster.clock.nowMs());
    const body = { status: { conditions: [{ type: 'Ready', ...news, lastTransitionTime }] } };
    const options = { subresource: 'status' } as const;
    await this.cluster.client.patch('Node', { name }, { type: 'merge', body }, options);
  }

  async #taint(name: string, isTainted: boolean): Promise<void> {
    const taints = isTainted ? [{ key: TAINT_UNREACHABLE, effect: 'NoSchedule' }] : null;
    await this.cluster.client.patch(
      'Node',
      { name },
      { type: 'merge', body: { spec: { taints } } },
    );
  }
}
