/**
 * The upper half of one process, composed like a node: client and informers, actors, the leader's
 * singletons, the pod agent and the service proxy, liveness. It ends with the process.
 */

import type { NodeLiveness } from '../../../agents/cluster/index.ts';
import type { ActorSystem } from '../../../src/actors/types.ts';
import type { LocalClient } from '../../../src/client/local-client.ts';
import type { Client, KindName } from '../../../src/client/types.ts';
import { sleep } from '../../../src/lib/async.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { MemoryNftables } from '../../agents/node/common/nftables/memory-nftables.ts';
import type { TestProxy } from '../../agents/node/proxy/test-proxy.ts';
import { fixedAuthority } from '../../support/fixed-authority.ts';
import type { Process } from '../machine/process.ts';
import { traceLogger } from '../machine/process-trace.ts';
import type { World } from '../world/world.ts';
import type { AgentDoors } from './doors.ts';
import { withGossip } from './gossip.ts';
import type { Machine } from './machine.ts';
import { portTo } from './port.ts';

export type NodeComponents = {
  readonly world: World;
  readonly random: Random;
  readonly doors: AgentDoors;
  readonly machine: Machine;
  readonly process: Process;
  readonly tolerationSeconds: number;
  /** True if the kernel of that node's machine would answer this one. */
  readonly hostAnswers: (node: string) => boolean;
};

const CLUSTER_CIDR = '10.244.0.0/16';
/** Few addresses, so that allocations without a check collide. */
const SERVICE_CIDR = '10.96.0.0/28';
/** Mean latency of a call to the container runtime, each way. */
const RUNTIME_MS = 5;
const QUARANTINE_MS = 8_000;
const ANNOUNCE_AGAIN_MS = 500;

export class SimNode {
  readonly process: Process;
  /** The client of an administrator. */
  readonly users: Client;
  readonly client: LocalClient;
  stopHeartbeats = (): void => {};
  readonly #components: NodeComponents;
  readonly #store;
  readonly #consensus;
  readonly #shared;

  constructor(components: NodeComponents) {
    const { world, process, random, doors } = components;
    const services = process.services;
    if (services === undefined) throw new Error(`${process.id} offers nothing yet`);
    this.#components = components;
    this.process = process;
    this.#store = services.store;
    this.#consensus = services.consensus;
    const logger = world.tracing ? traceLogger(world, process.id) : silentLogger;
    this.#shared = { clock: process.clock, random: random.fork(), logger, log: logger };
    const common = { ...this.#shared, store: services.store, kinds: doors.allKinds };
    const verbs = doors.createVerbs(common, {
      serviceCidrs: [SERVICE_CIDR],
      evictionTolerationSeconds: components.tolerationSeconds,
    });
    const groups = ['system:skein', 'system:authenticated'];
    const permissions = doors.createPermissions(services.store, ['Node', 'RBAC']);
    const authorizer = doors.memberAuthorizer(services.store, permissions);
    this.client = doors.createLocalClient(
      { ...common, verbs, authorizer },
      { user: 'system:skein', groups },
    );
    this.users = this.client.as('admin', ['system:masters']);
  }

  /** Starts everything, in a node's order. Rejects if a part fails to start. */
  async start(): Promise<void> {
    const { doors, process, machine, tolerationSeconds, hostAnswers } = this.#components;
    const { clock, random, logger } = this.#shared;
    const mesh = process.mesh;
    const actors = doors.createActorSystem({ clock, random, logger, remote: mesh });
    void this.#announce();
    // Rejects only when it is stopped, which does not happen here.
    void this.#proxy(actors, this.#port(machine.nftables)).start();
    await this.#startPods(actors);
    const liveness = this.#startLiveness(actors);
    const host = doors.createSingletonHost({
      system: actors,
      clock,
      random,
      logger,
      fence: doors.CLUSTER_FENCE,
      onLeadership: (listener) => this.#consensus.onLeadership(listener),
      claimFence: (fence, term) => this.#store.claimFence(fence, term),
    });
    const controllers = doors.createControllers(
      { client: this.client, clock, random, logger },
      {
        kinds: doors.allKinds,
        authority: fixedAuthority('none'),
        kubernetesService: { serviceIp: '10.96.0.1', apiPort: 6443 },
        nodeIpam: { clusterCidrs: [CLUSTER_CIDR] },
        nodeLifecycle: {
          defaultTolerationSeconds: tolerationSeconds,
          liveness,
          probeHost: async (node) => hostAnswers(node),
        },
        standIns: { defaultTolerationSeconds: tolerationSeconds },
        podGc: { quarantineMs: QUARANTINE_MS },
      },
    );
    for (const { name, behaviour } of controllers) host.register(name, behaviour);
    for (const { kind } of doors.allKinds) this.client.informer(kind as KindName);
  }

  #startLiveness(actors: ActorSystem): NodeLiveness {
    const { doors, process, machine } = this.#components;
    const { mesh, clock } = process;
    const votersFreeSpace = { beat: () => Uint8Array.of(1), recordBeat() {}, tellPeers() {} };
    const liveness = new doors.Liveness(
      {
        store: this.#store,
        consensus: this.#consensus,
        clock,
        actors,
        votersFreeSpace,
        readiness: () => undefined,
        inbox: doors.createInbox(mesh, actors),
        mesh: Object.assign(mesh, withGossip(mesh)),
      },
      machine.node,
    );
    this.stopHeartbeats = () => liveness.stop();
    return liveness;
  }

  /**
   * Creates a second proxy with a packet filter of its own, whose rules follow only from this
   * node's current state.
   */
  secondProxy(nftables: MemoryNftables): TestProxy {
    const { doors, machine } = this.#components;
    return this.#proxy(doors.createActorSystem(this.#shared, { node: machine.node }), nftables);
  }

  #proxy(actors: ActorSystem, nftables: Pick<MemoryNftables, 'run' | 'list'>): TestProxy {
    const { doors, machine } = this.#components;
    return doors.testProxy(
      { ...this.#shared, actors, client: this.client, nodeName: machine.node },
      { kernel: { nftables } },
      {
        clusterCidrs: [CLUSTER_CIDR],
        serviceCidrs: [SERVICE_CIDR],
        verifyMs: 5_000,
        retryMaxMs: 2_000,
      },
    );
  }

  async #startPods(actors: ReturnType<AgentDoors['createActorSystem']>): Promise<void> {
    const { doors, machine } = this.#components;
    const { node } = machine;
    const client = this.client.as(`system:node:${node}`, ['system:nodes', 'system:authenticated']);
    const subnet = () => client.informer('Node').get({ name: node })?.spec.podCIDR;
    const refuse = (text: string) => new doors.SkeinError('network-failed', text);
    const root = `/sim/${node}/agent`;
    const agent = doors.createPodsAgent(
      {
        ...this.#shared,
        client: this.client,
        actors,
        runtime: await this.#startRuntime(client, root),
        network: this.#port(machine.addresses.port(subnet, refuse)),
        vault: { encrypt: (_, value) => value, decrypt: (_, encrypted) => encrypted },
        tokens: { create: () => Promise.reject(refuse('no pod has a token here')) },
        details: () => Promise.reject(refuse('nothing is measured here')),
        mounter: {
          mountTmpfs: async () => {},
          mountHugePages: async () => {},
          bind: async () => {},
          mountNfs: async () => {},
          unmountBelow: async () => {},
          labelFiles: async () => {},
          relabelVolume: async () => {},
        },
      },
      {
        nodeName: node,
        hostIPs: [`192.168.0.${Number(node.slice(1))}`],
        root,
        version: 'v1.32.0-skein.sim',
        restartBackoff: { initialMs: 500, maxMs: 2_000 },
      },
    );
    await agent.start();
  }

  async #startRuntime(client: Client, root: string) {
    const { doors, machine } = this.#components;
    const runtime = this.#port(machine.runtime, ['logs', 'exec', 'attach']);
    if (machine.watchdogs === undefined) return runtime;
    const watchdogs = this.#port(machine.watchdogs, ['nowMs', 'setDeadline', 'isRunning', 'stop']);
    const fencing = await doors.startFencing(
      {
        ...this.#shared,
        client,
        runtime,
        watchdogs,
        readBarrier: (how) => this.#store.readBarrier(how),
      },
      { nodeName: machine.node, root },
    );
    return fencing.runtime;
  }

  /** Writes its member record, until that succeeds. */
  async #announce(): Promise<void> {
    const { doors, machine } = this.#components;
    const { node } = machine;
    const record = { peer: this.process.id, node, addresses: [], api: `${node}:6443` };
    for (;;) {
      try {
        await doors.putMember(this.#store, record);
        return;
      } catch {
        await sleep(ANNOUNCE_AGAIN_MS, this.#shared.clock, new AbortController().signal);
      }
    }
  }

  #port<T extends object>(target: T, atOnce: readonly (keyof T)[] = []): T {
    const { world, random, process } = this.#components;
    return portTo(target, { world, random, process, meanMs: RUNTIME_MS }, atOnce);
  }
}
