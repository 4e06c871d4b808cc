/** The controller of reboots with the real API, and the nodes' real side on machines in memory. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Test } from 'tap';
import { CLUSTER_FENCE } from '../../../../../agents/cluster/common/controller.ts';
import type { RebootPorts } from '../../../../../src/features/maintenance/cluster/reboots/facts.ts';
import { createRebootsController } from '../../../../../src/features/maintenance/cluster/reboots/reboots-controller.ts';
// Loaded before, since an import ignores virtual time.
import '../../../../../src/features/maintenance/cluster/reboots/reconcile-reboots.ts';
import type { ActorRef } from '../../../../../src/actors/types.ts';
import type { KindName } from '../../../../../src/client/types.ts';
import { REBOOT_POLICIES } from '../../../../../src/features/maintenance/kinds/reboot-policy.ts';
import { UPGRADES } from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import {
  type Machine,
  Rebooter,
} from '../../../../../src/features/maintenance/node/reboots/rebooter.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { REPLICATED_VOLUME_KIND } from '../../../../../src/resources/storage/replicated/definition.ts';
import { FakeNodes, node, pod, TestCluster } from '../../../../agents/cluster/support.ts';

export const POLICIES = REBOOT_POLICIES.name;
const DEFINITIONS = [
  REBOOT_POLICIES.definition(),
  UPGRADES.definition(),
  REPLICATED_VOLUME_KIND.definition(),
];
const STEP_MS = 500;

class FakeMachine implements Machine {
  boots = 1;
  asks = true;
  isUp = true;
  fault: 'container' | 'inhibited' | 'deaf' | 'dies' | 'asks again' | undefined;
  rebooter: Rebooter | undefined;
  readonly #site: Site;
  readonly #name: string;

  constructor(site: Site, name: string) {
    this.#site = site;
    this.#name = name;
  }

  bootId = async () => `boot ${this.boots}`;
  asksForReboot = async () => this.asks;

  async prepare() {
    if (this.fault === 'container') throw new Error('it is a container');
    return async () => {
      if (this.fault === 'inhibited') throw new Error('an inhibitor blocks it');
      if (this.fault === 'deaf') return;
      this.#site.noteReboot(this.#name);
      // A machine answers for a while after the order.
      const { clock } = this.#site.cluster;
      clock.after(3_000, () => void this.setUp(false));
      if (this.fault !== 'dies') clock.after(8_000, () => void this.boot());
    };
  }

  boot(): Promise<void> {
    this.boots++;
    this.asks = this.fault === 'asks again';
    this.rebooter = undefined;
    return this.setUp(true);
  }

  async setUp(isUp: boolean): Promise<void> {
    this.isUp = isUp;
    const status = { conditions: [{ type: 'Ready', status: isUp ? 'True' : 'Unknown' }] };
    await this.#site.patch('Node', this.#name, { status });
  }
}

/** `n1` leads. Every machine asks for a reboot. */
export class Site {
  readonly cluster: TestCluster;
  /** For each reboot, the nodes that were cordoned or down, and the pods on it: `n2: n2 bare`. */
  readonly reboots: string[] = [];
  votersDown: string[] = [];
  readonly #machines = new Map<string, FakeMachine>();
  #leader: ActorRef<never> | undefined;

  private constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  static async start(t: Test, names = ['n1', 'n2', 'n3']): Promise<Site> {
    const cluster = await TestCluster.start({ namespaces: ['default', 'kube-system'] });
    t.teardown(() => cluster.stop());
    cluster.clock.advance(Date.parse('2026-06-01T12:00:00Z') - cluster.clock.nowMs());
    for (const definition of DEFINITIONS) {
      await cluster.client.create('CustomResourceDefinition', structuredClone(definition));
    }
    const nodes = new FakeNodes(cluster);
    nodes.stopMs = 3_000;
    await nodes.register(...names.map((name) => node(name)));
    const site = new Site(cluster);
    await site.changeLeader();
    return site;
  }

  machine(name: string): FakeMachine {
    const machine = this.#machines.get(name) ?? new FakeMachine(this, name);
    this.#machines.set(name, machine);
    return machine;
  }

  /** Ends the controller, and starts one that knows nothing. */
  async changeLeader(meanwhile?: () => Promise<unknown>): Promise<void> {
    const { client, clock, random, system, store } = this.cluster;
    if (this.#leader) await system.stop(this.#leader);
    await meanwhile?.();
    const ports: RebootPorts = {
      observeVoters: async () => ({
        leader: 'n1',
        groups: [['n1', 'n2', 'n3']],
        down: this.votersDown,
      }),
      send: async (name, order) => {
        const machine = this.machine(name);
        if (!machine.isUp) throw new Error('no answer');
        machine.rebooter ??= new Rebooter({ machine, clock, log: silentLogger });
        return machine.rebooter.obey(order);
      },
    };
    const term = ++this.cluster.term;
    await store.claimFence(CLUSTER_FENCE, term);
    const controller = createRebootsController(
      { client, clock, random, logger: silentLogger },
      async () => ports,
    );
    this.#leader = this.cluster.spawn(`reboots-${term}`, controller, term);
  }

  create(kind: string, resource: string, name: string, spec?: object): Promise<unknown> {
    const object = { apiVersion: 'skein.io/v1', kind, metadata: { name }, ...(spec && { spec }) };
    return this.cluster.client.create(resource as KindName, object as never);
  }

  addPolicy(spec: object = {}, name = 'all'): Promise<unknown> {
    const times = { pauseSeconds: 5, drainTimeoutSeconds: 30, returnTimeoutSeconds: 30 };
    return this.create('RebootPolicy', POLICIES, name, { ...times, ...spec });
  }

  async addPod(name: string, nodeName: string, kind?: string): Promise<void> {
    const made = pod(name, { nodeName }, { app: name });
    const ownerReferences = kind
      ? [{ apiVersion: 'apps/v1', kind, name, uid: 'u', controller: true }]
      : [];
    await this.cluster.client.create('Pod', {
      ...made,
      metadata: { ...made.metadata, ownerReferences },
    });
    await this.pass(1);
  }

  /** Adds a pod that its budget lets nobody evict. */
  async addGuardedPod(nodeName: string): Promise<void> {
    await this.addPod('db', nodeName, 'StatefulSet');
    await this.cluster.client.create('PodDisruptionBudget', {
      metadata: { name: 'db', namespace: 'default' },
      spec: { minAvailable: 1, selector: { matchLabels: { app: 'db' } } },
    });
  }

  patch(kind: string, name: string, body: object): Promise<unknown> {
    const options = 'status' in body ? ({ subresource: 'status' } as const) : {};
    return this.cluster.client.patch(kind as KindName, { name }, { type: 'merge', body }, options);
  }

  noteReboot(name: string): void {
    const down = [...this.#machines].flatMap(([other, { isUp }]) => (isUp ? [] : other));
    const pods = this.cluster
      .list('Pod')
      .flatMap(({ metadata, spec }) => (spec.nodeName === name ? metadata.name : []));
    this.reboots.push(`${name}: ${[...this.cordoned(), ...down, ...pods].join(' ')}`);
  }

  cordoned(): string[] {
    return this.cluster
      .list('Node')
      .flatMap(({ metadata, spec }) => (spec.unschedulable ? metadata.name : []));
  }

  /** The condition Healthy, as `True Idle: ...`. */
  verdict(name = 'all'): string {
    const healthy = this.cluster.client.informer(POLICIES).get({ name })?.status?.conditions?.[0];
    return `${healthy?.status} ${healthy?.reason}: ${healthy?.message}`;
  }

  async pass(seconds: number): Promise<void> {
    for (let leftMs = seconds * 1000; leftMs > 0; leftMs -= STEP_MS) {
      for (let turn = 0; turn < 6; turn++) {
        await nextTurn();
        this.cluster.clock.advance(0);
      }
      this.cluster.clock.advance(STEP_MS);
    }
  }

  async until(verdict: RegExp, eachStep?: () => Promise<void>): Promise<void> {
    for (let steps = 0; !verdict.test(this.verdict()); steps++) {
      if (steps > 2_000) throw new Error(`not ${verdict} but ${this.verdict()}`);
      await this.pass(STEP_MS / 1000);
      await eachStep?.();
    }
  }
}
