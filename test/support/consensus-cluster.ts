/**
 * Whole members in one process: real consensus and store on the in-memory mesh, with disks that
 * survive them. Time is the paced clock's by default; tests wait for conditions.
 */

import { createConsensus } from '../../src/consensus/consensus.ts';
import type {
  ConsensusComponents,
  ConsensusOptions,
} from '../../src/consensus/consensus-options.ts';
import { relayConsensus } from '../../src/consensus/relay/consensus-relay.ts';
import { MachineRelay } from '../../src/consensus/relay/machine-relay.ts';
import { startRelayedConsensus } from '../../src/consensus/relay/relayed-consensus.ts';
import type { Storage } from '../../src/consensus/storage.ts';
import type { Consensus, LeadershipEvent } from '../../src/consensus/types.ts';
import {
  createWitness,
  type Witness,
  type WitnessComponents,
} from '../../src/consensus/witness/witness.ts';
import type { Clock } from '../../src/lib/clock.ts';
import { ThreadCalls } from '../../src/lib/event-loop/thread-calls.ts';
import { createLogger, type Logger, silentLogger } from '../../src/lib/logger.ts';
import { type Random, seededRandom } from '../../src/lib/random.ts';
import type { Mesh } from '../../src/mesh/types.ts';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { StoreState } from '../../src/store/state.ts';
import type { Store } from '../../src/store/types.ts';
import { createMemoryStorage, MemoryDisk } from '../consensus/memory-storage.ts';
import { connectedPorts } from './connected-ports.ts';
import { MemoryNetwork } from './memory-mesh.ts';
import { pacedClock } from './paced-clock.ts';
import { until } from './until.ts';

export type TestMember = {
  readonly name: string;
  readonly mesh: Mesh;
  readonly consensus: Consensus;
  readonly state: StoreState;
  readonly store: Store;
  readonly leadership: LeadershipEvent[];
  readonly fatal: unknown[];
};

export type TestClusterOptions = {
  readonly consensus?: ConsensusOptions;
  /** Of all members. Default: the machine's. */
  readonly clock?: Clock;
  /** Forked for each start of a member. Default: a seed from its name, the same at every start. */
  readonly random?: Random;
  /** Storage of a member. Default: in memory. */
  readonly storage?: (name: string) => Storage;
  /** The state of a starting member. Default: an empty one. */
  readonly state?: (name: string, logger: Logger) => StoreState;
  /** The keys of a replica now. Default: none. */
  readonly witnessKeys?: (name: string) => readonly Uint8Array[];
  /** Where the storage of a witness locates its entries. Default: they stay in memory. */
  readonly stored?: (name: string) => WitnessComponents['stored'];
};

/** True: members have their state in another thread, see test/consensus/relayed.slow.test.ts. */
export const relay = { on: false };

const STOP_MS = 2000;
const QUICK: ConsensusOptions = { tickMs: 20, membership: { promotionStableMs: 100 } };

/** A group of members that tests start, kill and partition. */
export class TestCluster {
  readonly network: MemoryNetwork;
  readonly disks = new Map<string, MemoryDisk>();
  readonly members = new Map<string, TestMember>();
  readonly witnesses = new Map<string, Witness>();
  readonly #options: TestClusterOptions;
  readonly #logger: Logger;
  readonly #alive = setInterval(() => {}, 1000);

  constructor(options: TestClusterOptions = {}) {
    this.#options = options;
    this.network = new MemoryNetwork(options.clock);
    this.#logger = process.env['SKEIN_TEST_LOG'] ? createLogger('debug') : silentLogger;
  }

  /** Starts a group of `names`; the first one bootstraps it. */
  static async of(
    names: readonly string[],
    options: TestClusterOptions = {},
  ): Promise<TestCluster> {
    const cluster = new TestCluster(options);
    const [first = 'a', ...others] = names;
    const founder = await cluster.start(first, { bootstrap: true });
    for (const name of others) {
      await cluster.start(name);
      await founder.consensus.addMember(name);
    }
    const voters = names.length % 2 === 1 ? names.length : names.length - 1;
    // On all members, and after leaving the joint configuration: until then the first voter must
    // not fail.
    await until(() => {
      const confs = [...cluster.members.values()].map((one) => one.consensus.status().confState);
      return confs.every((c) => c.voters.length === voters && c.votersOutgoing.length === 0);
    }, `${voters} voters`);
    return cluster;
  }

  async start(name: string, options: ConsensusOptions = {}): Promise<TestMember> {
    const components = this.#componentsOf(name);
    const { mesh, logger } = components;
    const state = this.#options.state?.(name, logger) ?? new StoreState({ logger });
    const fatal: unknown[] = [];
    const consensus = await (relay.on ? createRelayed : createConsensus)(
      {
        ...components,
        stateMachine: state,
        witnessKeys: () => this.#options.witnessKeys?.(name) ?? [],
      },
      { ...QUICK, onFatal: (error) => fatal.push(error), ...this.#options.consensus, ...options },
    );
    const leadership: LeadershipEvent[] = [];
    consensus.onLeadership((event) => leadership.push(event));
    const store = createReplicatedStore({
      state,
      consensus,
      clock: this.#options.clock ?? pacedClock,
      random: seededRandom(1),
    });
    const member = { name, mesh, consensus, state, store, leadership, fatal };
    this.members.set(name, member);
    return member;
  }

  /** Starts a witness; a replica must add it. */
  async startWitness(name: string, options: ConsensusOptions = {}): Promise<void> {
    const components = this.#componentsOf(name);
    const stored = this.#options.stored?.(name);
    const witness = await createWitness(
      { ...components, ...(stored && { stored }) },
      { ...QUICK, ...this.#options.consensus, ...options },
    );
    this.witnesses.set(name, witness);
  }

  witness(name = 'w'): Witness {
    const witness = this.witnesses.get(name);
    if (witness === undefined) throw new Error(`${name} does not run`);
    return witness;
  }

  member(name: string): TestMember {
    const member = this.members.get(name);
    if (member === undefined) throw new Error(`${name} does not run`);
    return member;
  }

  /** Kills the process; its disk stays. */
  kill(name: string): void {
    const running = this.witnesses.get(name) ?? this.member(name).consensus;
    this.members.delete(name);
    this.witnesses.delete(name);
    this.network.kill(name);
    void running.stop();
  }

  /** Waits for the leader that all of `names` (default: all members) follow. */
  async leader(names: readonly string[] = [...this.members.keys()]): Promise<TestMember> {
    let leader: string | undefined;
    await until(() => {
      const seen = new Set(names.map((name) => this.member(name).consensus.status().leader));
      [leader] = seen;
      return seen.size === 1 && leader !== undefined && names.includes(leader);
    }, 'one leader');
    return this.member(leader ?? '');
  }

  followers(leader: TestMember): TestMember[] {
    return [...this.members.values()].filter((member) => member !== leader);
  }

  async stop(): Promise<void> {
    clearInterval(this.#alive);
    const replicas = [...this.members.values()].map(({ consensus }) => consensus);
    await Promise.all([...replicas, ...this.witnesses.values()].map((running) => running.stop()));
    for (const name of [...this.members.keys(), ...this.witnesses.keys()]) this.network.kill(name);
    this.members.clear();
    this.witnesses.clear();
  }

  #componentsOf(name: string): Omit<ConsensusComponents, 'stateMachine'> {
    const disk = this.disks.get(name) ?? new MemoryDisk();
    this.disks.set(name, disk);
    return {
      mesh: this.network.start(name),
      storage:
        this.#options.storage?.(name) ??
        createMemoryStorage(disk, { nodeId: name, clusterId: 'test' }),
      clock: this.#options.clock ?? pacedClock,
      random: this.#options.random?.fork() ?? seededRandom(name.charCodeAt(0)),
      logger: this.#logger.child({ member: name }),
    };
  }
}

/** Creates a member whose state is at the other end of a connection between threads. */
async function createRelayed(
  components: ConsensusComponents & { readonly stateMachine: StoreState },
  options: ConsensusOptions,
): Promise<Consensus> {
  const onError = (error: unknown) => {
    throw error;
  };
  const [near, far] = connectedPorts();
  const calls = new ThreadCalls(near, onError);
  const beyond = new ThreadCalls(far, onError);
  const { stateMachine, clock, mesh } = components;
  const user = { calls, stateMachine, clock, nodeId: mesh.self, onError };
  const consensus = await startRelayedConsensus(user, async () => {
    const machine = new MachineRelay(beyond, clock);
    const member = await createConsensus({ ...components, stateMachine: machine }, options);
    relayConsensus(member, beyond, machine);
  });
  await consensus.replayed;
  const stop = async () => {
    // A hung disk never answers; the connection would keep the test's process alive.
    const late = new Promise((resolve) => setTimeout(resolve, STOP_MS).unref());
    await Promise.race([consensus.stop(), late]).finally(() => calls.end());
  };
  return new Proxy(consensus, {
    get: (target, name) => {
      const value: unknown = name === 'stop' ? stop : Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
