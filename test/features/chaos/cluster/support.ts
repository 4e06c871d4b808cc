/** A cluster for the tests of the chaos controller, with nodes that answer Injections. */

import type { ControllerDeps } from '../../../../agents/cluster/common/controller.ts';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { isConflict, isNotFound } from '../../../../src/client/errors.ts';
import type { KindMap, KindName } from '../../../../src/client/types.ts';
import {
  type ChaosOptions,
  createChaosController,
} from '../../../../src/features/chaos/cluster/chaos-controller.ts';
import type { Injection, InjectionStatus } from '../../../../src/features/chaos/kinds/injection.ts';
import {
  apiVersionOf,
  CHAOS_KINDS,
  type ChaosKind,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import type { ChaosStatus, Experiment } from '../../../../src/features/chaos/kinds/status.ts';
import {
  FakeNodes,
  node,
  pod,
  TestCluster,
  type TestClusterOptions,
} from '../../../agents/cluster/support.ts';
import { installChaosDefinitions, optIn } from './definitions/install.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../src/features/chaos/cluster/experiments/experiments-controller.ts';
import '../../../../src/features/chaos/cluster/game-day/game-day-controller.ts';
import '../../../../src/features/chaos/cluster/pods/pod-targeting.ts';
import '../../../../src/features/chaos/cluster/status-check/status-check-controller.ts';

export const NODES = ['n1', 'n2', 'n3'] as const;
export const WEB = { labelSelectors: { app: 'web' } };

type Annotations = Readonly<Record<string, string | null>>;

const INJECTIONS = CHAOS_KINDS.Injection as KindName;
const keyOf = (kind: ChaosKind, name: string) =>
  kind === 'NodeChaos' ? { name } : { namespace: 'default', name };

/** For `TestClusterOptions.features`. */
export const chaosWith = (options?: ChaosOptions) => (deps: ControllerDeps) => [
  createChaosController(deps, options),
];

export class ChaosCluster {
  readonly cluster: TestCluster;
  readonly nodes: FakeNodes;
  /** Nodes that do not answer Injections. */
  readonly silent = new Set<string>();
  /** What each Injection counts. */
  counters: Record<string, number> = { hits: 1 };
  /** Every Injection that was created, as it was then. */
  readonly ordered: Injection[] = [];

  private constructor(cluster: TestCluster, nodes: FakeNodes) {
    this.cluster = cluster;
    this.nodes = nodes;
    cluster.client.informer(INJECTIONS).subscribe((event) => {
      if (event.type === 'added') this.ordered.push(event.object as unknown as Injection);
      if (event.type !== 'deleted') cluster.clock.after(10, () => void this.answer());
    });
  }

  /** Three nodes and the namespace `default`, which has opted in. No controller runs yet. */
  static async start(
    t: { teardown(end: () => Promise<void>): void },
    { chaos: ports, ...options }: TestClusterOptions & { readonly chaos?: ChaosOptions } = {},
  ): Promise<ChaosCluster> {
    const cluster = await TestCluster.start({ ...options, features: chaosWith(ports) });
    t.teardown(() => cluster.stop());
    const chaos = await ChaosCluster.around(cluster, new FakeNodes(cluster));
    await chaos.nodes.register(...NODES.map((name) => node(name)));
    return chaos;
  }

  /** Adds the definitions and the opt-in to a cluster that has its nodes. */
  static async around(cluster: TestCluster, nodes: FakeNodes): Promise<ChaosCluster> {
    await installChaosDefinitions(cluster.client);
    await optIn(cluster.client, 'default');
    return new ChaosCluster(cluster, nodes);
  }

  /** Creates pods with the label `app`, on the nodes in turn, and waits until they run. */
  async addPods(app: string, names: readonly string[], spec: Partial<Pod['spec']> = {}) {
    for (const [at, name] of names.entries()) {
      const nodeName = NODES[at % NODES.length] ?? '';
      await this.cluster.client.create('Pod', pod(name, { nodeName, ...spec }, { app }));
    }
    await this.cluster.pass(30);
  }

  async create(kind: ChaosKind, name: string, spec: object, annotations: Annotations = {}) {
    const metadata = { ...keyOf(kind, name), annotations };
    const object: unknown = { apiVersion: apiVersionOf(kind), kind, metadata, spec };
    await this.cluster.client.create(CHAOS_KINDS[kind] as KindName, object as KindMap[KindName]);
  }

  async annotate(kind: ChaosKind, name: string, annotations: Annotations): Promise<void> {
    const patch = { type: 'merge', body: { metadata: { annotations } } } as const;
    await this.cluster.client.patch(CHAOS_KINDS[kind] as KindName, keyOf(kind, name), patch);
  }

  delete(kind: ChaosKind, name: string): Promise<void> {
    return this.cluster.client.delete(CHAOS_KINDS[kind] as KindName, keyOf(kind, name));
  }

  status(kind: ChaosKind, name: string): ChaosStatus | undefined {
    const found = this.cluster.client
      .informer(CHAOS_KINDS[kind] as KindName)
      .get(keyOf(kind, name));
    return (found as unknown as Experiment | undefined)?.status;
  }

  /** Waits for the phase, and returns the status. */
  async reach(kind: ChaosKind, name: string, phase: ChaosStatus['phase'], deadlineMs = 5_000) {
    const isReached = () => this.status(kind, name)?.phase === phase;
    await this.cluster.until(`${name} is ${phase}`, isReached, deadlineMs).catch((cause) => {
      throw new Error(`${name} is not ${phase}: ${JSON.stringify(this.status(kind, name))}`, {
        cause,
      });
    });
    return this.status(kind, name) as ChaosStatus;
  }

  injections(): readonly Injection[] {
    return this.cluster.list(INJECTIONS) as unknown as Injection[];
  }

  /** The ids of the targets of all Injections that are not told to stop, sorted. */
  hit(): string[] {
    const running = this.injections().filter(({ spec }) => !spec.stop);
    return running.flatMap(({ spec }) => spec.targets.map(({ id }) => id)).sort();
  }

  podNames(): string[] {
    return this.cluster.list('Pod').map(({ metadata }) => metadata.name);
  }

  /** The reasons of the Events about an object. */
  reasons(name: string): (string | undefined)[] {
    const events = this.cluster.list('Event');
    return events.filter((one) => one.involvedObject.name === name).map(({ reason }) => reason);
  }

  /** Lets the nodes that are not silent do what their Injections ask. */
  async answer(): Promise<void> {
    for (const injection of this.injections()) {
      const { spec, status } = injection;
      if (this.silent.has(spec.nodeName) || status?.ended) continue;
      await this.report(injection, spec.stop ? 'Requested' : undefined);
    }
  }

  /** Writes the status of an Injection as its node. */
  async report(injection: Injection, ended: InjectionStatus['ended']): Promise<void> {
    const { spec } = injection;
    const phase = ended ? 'Recovered' : 'Injected';
    const targets = spec.targets.map(
      ({ id, selectorKey }) => ({ id, selectorKey, phase }) as const,
    );
    await this.write(injection, { targets, counters: this.counters, ...(ended && { ended }) });
  }

  async write(injection: Injection, status: InjectionStatus): Promise<void> {
    const client = this.cluster.client.as(`system:node:${injection.spec.nodeName}`, [
      'system:nodes',
    ]);
    const object: unknown = { ...injection, status };
    await client.updateStatus(INJECTIONS, object as KindMap[KindName]).catch((error: unknown) => {
      if (!isConflict(error) && !isNotFound(error)) throw error;
    });
  }
}

/** The types of the conditions that are true. */
export function trueConditions(status: ChaosStatus | undefined): string[] {
  return (status?.conditions ?? []).filter((one) => one.status === 'True').map(({ type }) => type);
}
