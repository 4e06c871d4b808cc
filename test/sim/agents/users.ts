/**
 * Users with kubectl: they create, scale, roll out and delete workloads, drain and remove machines,
 * through any member.
 */

import type { NodeId } from '../../../raft/types.ts';
import type { Client, KindMap, KindName } from '../../../src/client/types.ts';
import type { Random } from '../../../src/lib/random.ts';
import { LEASE_ANNOTATION } from '../../../src/resources/core/pod/fencing-lease.ts';
import { exponential } from '../world/swarm.ts';
import type { World } from '../world/world.ts';
import { IMAGE } from './machine.ts';
import type { SimNode } from './node.ts';
import type { ClusterOptions } from './swarm.ts';
import type { ClusterView } from './view.ts';

export type UsersComponents = {
  readonly world: World;
  readonly random: Random;
  readonly options: ClusterOptions['users'];
  /** Returns the members that accept requests now. */
  readonly members: () => readonly SimNode[];
  readonly machines: readonly NodeId[];
  readonly view: ClusterView;
};

type Deed = (client: Client) => Promise<unknown>;

const NAMESPACE = 'default';
const background = { propagationPolicy: 'Background' } as const;
/** An app whose pods run and never become ready, and the share of actions on it. */
export const DUD = 'dud';
const DUDS = 0.15;
/** An app whose pods request a fencing lease. */
export const LEASED = 'leased';
/** A Deployment with a pod for each machine, which no user changes. */
export const STEADY = 'steady';
/** A Deployment of one pod with a volume that only one pod may mount. */
export const WRITER = 'writer';
/** Mean time for which a drained machine stays cordoned. */
const DRAINED_MS = 4_000;
const AGAIN_MS = 500;

export class Users {
  readonly #components: UsersComponents;
  #ended = false;
  #rollouts = 0;

  constructor(components: UsersComponents) {
    this.#components = components;
  }

  start(): void {
    const { world, random, options } = this.#components;
    world.after(exponential(random, options.everyMs), () => {
      if (this.#ended) return;
      const [what, deed] = this.#draw();
      this.#do(what, deed);
      this.start();
    });
  }

  end(): void {
    this.#ended = true;
  }

  /** Creates a StatefulSet with a pod for each machine, whatever it takes: few faults would meet one that is made by chance. */
  createDatabase(name: string): void {
    const { machines } = this.#components;
    this.#ensure('StatefulSet', members(name, machines.length));
  }

  /** Creates Deployments that every outage meets, with and without a volume. */
  createDeployments(): void {
    this.#ensure('Deployment', workload(STEADY, this.#components.machines.length));
    const accessModes = ['ReadWriteOncePod'];
    const size = { storage: '1Gi' };
    this.#ensure('PersistentVolume', {
      metadata: { name: WRITER },
      spec: { accessModes, capacity: size, nfs: { server: '192.168.0.99', path: '/' } },
    });
    this.#ensure('PersistentVolumeClaim', {
      metadata: keyOf(WRITER),
      spec: { accessModes, storageClassName: '', resources: { requests: size } },
    });
    const { metadata, spec } = workload(WRITER, 1);
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: WRITER } }];
    const template = { ...spec.template, spec: { ...spec.template.spec, volumes } };
    this.#ensure('Deployment', { metadata, spec: { ...spec, template } });
  }

  #ensure<K extends KindName>(kind: K, object: KindMap[K]): void {
    this.#insist(`create ${kind}`, (client) =>
      client.create(kind, object).catch((error: Error & { readonly reason?: string }) => {
        // Without its reason, so that NotFound is retried too: the namespace may not exist yet.
        if (error.reason !== 'AlreadyExists') throw new Error(error.message);
      }),
    );
  }

  /** Uncordons every machine, with retries. Resolves in the world's time. */
  uncordonAll(): void {
    for (const node of this.#components.machines) this.#insist('uncordon', cordon(node, false));
  }

  #draw(): readonly [string, Deed] {
    const { random, options, machines } = this.#components;
    const app = random.chance(DUDS) ? DUD : `web-${random.int(1, options.apps)}`;
    const set = `set-${random.int(1, options.apps)}`;
    const db = `db-${random.int(1, options.apps)}`;
    const replicas = random.int(0, options.replicasMax);
    const scaled = { type: 'merge', body: { spec: { replicas } } } as const;
    const deeds: readonly (readonly [number, string, Deed])[] = [
      [4, 'create Deployment', (client) => client.create('Deployment', workload(app, replicas))],
      [2, 'create ReplicaSet', (client) => client.create('ReplicaSet', workload(set, replicas))],
      [2, 'create StatefulSet', (client) => client.create('StatefulSet', members(db, replicas))],
      [2, 'scale StatefulSet', (client) => client.patch('StatefulSet', keyOf(db), scaled)],
      [1, 'delete StatefulSet', (client) => client.delete('StatefulSet', keyOf(db), background)],
      [3, 'create Service', (client) => client.create('Service', service(random.pick([app, set])))],
      [3, 'scale Deployment', (client) => client.patch('Deployment', keyOf(app), scaled)],
      [3, 'scale ReplicaSet', (client) => client.patch('ReplicaSet', keyOf(set), scaled)],
      [2, 'roll out', (client) => client.patch('Deployment', keyOf(app), this.#rollout())],
      [1, 'delete Deployment', (client) => client.delete('Deployment', keyOf(app), background)],
      [1, 'delete ReplicaSet', (client) => client.delete('ReplicaSet', keyOf(set), background)],
      [1, 'delete Service', (client) => client.delete('Service', keyOf(random.pick([app, set])))],
      [2, 'delete Pod', (client) => this.#deletePod(client)],
      [1, 'drain', (client) => this.#drain(client, random.pick(machines))],
    ];
    let at = random.float() * deeds.reduce((sum, [weight]) => sum + weight, 0);
    for (const [weight, what, deed] of deeds) {
      at -= weight;
      if (at < 0) return [what, deed];
    }
    return ['nothing', async () => {}];
  }

  #rollout() {
    const annotations = { rollout: String(++this.#rollouts) };
    return { type: 'merge', body: { spec: { template: { metadata: { annotations } } } } } as const;
  }

  async #deletePod(client: Client): Promise<void> {
    const pods = this.#components.view.list('pods');
    if (pods.length === 0) return;
    const { namespace = '', name } = this.#components.random.pick(pods).metadata;
    await client.delete('Pod', { namespace, name });
  }

  /**
   * Cordons and drains a machine; later its Node is deleted, and registers again, or it is
   * uncordoned.
   */
  async #drain(client: Client, node: NodeId): Promise<void> {
    const { world, random, view } = this.#components;
    const takenOut = random.chance(0.5);
    world.after(exponential(random, DRAINED_MS), () => {
      const empty = view.list('pods').every(({ spec }) => spec.nodeName !== node);
      if (takenOut && empty && !this.#ended) {
        this.#do('delete Node', (other) => other.delete('Node', { name: node }));
      } else this.#insist('uncordon', cordon(node, false));
    });
    await cordon(node, true)(client);
    const there = view.list('pods').filter(({ spec }) => spec.nodeName === node);
    for (const { metadata } of there) {
      const { namespace = '', name } = metadata;
      await client.delete('Pod', { namespace, name }).catch(() => {});
    }
  }

  /** Sends one request, once. `then` receives whether it succeeded. */
  #do(what: string, deed: Deed, then: (done: boolean) => void = () => {}): void {
    const { world, random, members } = this.#components;
    const able = members();
    if (able.length === 0) {
      then(false);
      return;
    }
    const member = random.pick(able);
    const { process } = member;
    process.turn(() => {
      const tell = (how: string) => {
        world.count(`user ${what} ${how}`);
        world.trace('user', how, `${what} at ${process.id}`);
        then(how !== 'refused');
      };
      deed(member.users).then(
        () => tell('done'),
        (error: Error & { readonly reason?: string }) => {
          tell(error.reason === 'NotFound' ? 'in vain' : 'refused');
        },
      );
    });
    process.onEnd(() => then(false));
  }

  #insist(what: string, deed: Deed): void {
    const { world } = this.#components;
    let over = false;
    this.#do(what, deed, (done) => {
      if (over) return;
      over = true;
      if (!done) world.after(AGAIN_MS, () => this.#insist(what, deed));
    });
  }
}

const keyOf = (name: string) => ({ namespace: NAMESPACE, name });

function cordon(name: NodeId, unschedulable: boolean): Deed {
  const patch = { type: 'merge', body: { spec: { unschedulable } } } as const;
  return (client) => client.patch('Node', { name }, patch);
}

function workload(name: string, replicas: number) {
  const labels = { app: name };
  const command = ['sh', '-c', 'trap "exit 0" TERM; sleep 100000'];
  const probe = name === DUD ? { readinessProbe: { exec: { command: ['false'] } } } : {};
  const template = {
    metadata: name === LEASED ? { labels, annotations: { [LEASE_ANNOTATION]: '5' } } : { labels },
    spec: {
      terminationGracePeriodSeconds: 1,
      containers: [{ name: 'main', image: IMAGE, command, ...probe }],
    },
  };
  const metadata = { name, namespace: NAMESPACE };
  return { metadata, spec: { replicas, selector: { matchLabels: labels }, template } };
}

/** All at once: a member that waits for its machine must not hold up the others. */
function members(name: string, replicas: number) {
  const { metadata, spec } = workload(name, replicas);
  return { metadata, spec: { ...spec, serviceName: name, podManagementPolicy: 'Parallel' } };
}

function service(name: string) {
  const ports = [{ port: 80, targetPort: 8080 }];
  return { metadata: { name, namespace: NAMESPACE }, spec: { selector: { app: name }, ports } };
}
