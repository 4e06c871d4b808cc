/**
 * One run from one seed: composes the world, injects faults for a while, then requires liveness.
 */

import type { NodeId, SnapshotMeta } from '../../raft/types.ts';
import type { MemberKind } from '../../src/consensus/types.ts';
import { OUR_LEVELS } from '../../src/consensus/versions.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { Checkers } from './checkers/checkers.ts';
import type { CheckerName } from './checkers/failing.ts';
import { parseConfig } from './checkers/history.ts';
import { isQuorum } from './checkers/quorums.ts';
import { Client, groupPrefix } from './clients/client.ts';
import { Flood } from './clients/flood.ts';
import { hostSingleton } from './clients/singleton.ts';
import { Watcher } from './clients/watcher.ts';
import { KeyOperator } from './faults/key-operator.ts';
import { leaderOf, Nemesis } from './faults/nemesis.ts';
import { Operator } from './faults/operator.ts';
import { found, foundingOf } from './founding.ts';
import { requireProgressAmidFaults } from './lasting-faults.ts';
import { checkLinearizable } from './linearizability/checker.ts';
import { OperationLog } from './linearizability/operations.ts';
import { type LivenessComponents, requireLiveness } from './liveness.ts';
import { Connections } from './machine/connections.ts';
import { unmountAll } from './machine/fs-shim.ts';
import { Host } from './machine/host.ts';
import { SimNetwork } from './machine/network.ts';
import type { Product } from './world/product.ts';
import { realProduct } from './world/product.ts';
import type { SwarmOptions } from './world/swarm.ts';
import { drawSwarm, isEncrypted, withinBoundsOfLeases } from './world/swarm.ts';
import { performIn, Turns } from './world/turns.ts';
import { drawWitnesses, withWitnesses, witnessDelayMs } from './world/witness-swarm.ts';
import type { Failure, TraceSink } from './world/world.ts';
import { asFailure, World } from './world/world.ts';

export type RunOptions = {
  /** Longest faulty phase, in simulated seconds. Default 15. */
  readonly seconds?: number;
  /** The product to test. Default: the unchanged one. */
  readonly product?: Product;
  /** Checkers to disable. Default: none. */
  readonly skip?: readonly CheckerName[];
  /** Faults of the nemesis to omit, by number. Default: none. */
  readonly spare?: readonly number[];
  /** Receives every line of the trace. Default: no trace. */
  readonly trace?: TraceSink;
  /** Changes the options drawn from the seed. Default: unchanged. */
  readonly adjust?: (options: SwarmOptions) => SwarmOptions;
};

export type Outcome = {
  readonly seed: number;
  /** Undefined if no law was violated. */
  readonly failure: Failure | undefined;
  readonly simulatedMs: number;
  readonly steps: number;
  readonly blows: number;
  readonly committed: number;
  readonly elections: number;
  readonly counts: ReadonlyMap<string, number>;
};

/** Longest time for witnesses to join a group without faults. */
const SETTLE_MS = 30_000;
/** Every seed that is a multiple of this has a phase with lasting faults. */
const LASTING_FAULTS_SEED_STEP = 7;
/** The client of that phase. */
const PROBE = { thinkMeanMs: 50, reads: 0.5, deadlineMs: 2_000, toClaiming: 0.3 };

/** Runs `seed`. Deterministic for the same seed, `options` and code. One run at a time. */
export async function runSeed(seed: number, options: RunOptions = {}): Promise<Outcome> {
  unmountAll();
  const world = new World(options.product ?? (await realProduct()), options.trace);
  const run = new Run(world, seed, options);
  await performIn(world, () => run.perform());
  const { checkers, steps, blows } = run;
  const failure = world.failure === undefined ? undefined : asFailure(world.failure, world.nowMs);
  return {
    seed,
    failure,
    steps,
    blows,
    simulatedMs: world.nowMs,
    committed: checkers.history.lastIndex,
    elections: checkers.elections.elections,
    counts: world.counts,
  };
}

class Run {
  readonly checkers: Checkers;
  readonly #world: World;
  readonly #turns: Turns;
  readonly #random;
  readonly #options: SwarmOptions;
  readonly #founding: SnapshotMeta;
  readonly #hosts = new Map<NodeId, Host>();
  readonly #network: SimNetwork;
  readonly #connections: Connections;
  readonly #nemesis: Nemesis;
  readonly #operator: Operator;

  constructor(world: World, seed: number, options: RunOptions) {
    this.#world = world;
    this.#turns = new Turns(world);
    this.#random = seededRandom(seed);
    const random = this.#random;
    const draws = random.fork();
    const drawn = {
      ...drawSwarm(draws, options.seconds ?? 15),
      witnesses: drawWitnesses(draws, seed),
      lastingFaults: seed % LASTING_FAULTS_SEED_STEP === 0,
    };
    const swarm = withWitnesses(withinBoundsOfLeases(options.adjust?.(drawn) ?? drawn));
    this.#options = swarm;
    const { founders, foundedAlone } = swarm;
    const voters = Array.from({ length: foundedAlone ? 1 : founders }, (_, at) => `n${at + 1}`);
    // Under faults the level rises late or never, and rotations and witnesses need the newest.
    const isNewest = (isEncrypted(swarm) || swarm.witnesses.enabled) && swarm.releases.olds === 0;
    this.#founding = { ...foundingOf(voters), ...(isNewest && { level: OUR_LEVELS.max }) };
    const hosts = this.#hosts;
    this.checkers = new Checkers({
      world,
      founding: this.#founding,
      holds: (node, index, term) => hosts.get(node)?.disk.durable.holds(index, term) === true,
      skipped: new Set(options.skip),
    });
    const network = new SimNetwork(world, random.fork(), swarm.network);
    this.#network = network;
    this.#connections = new Connections(world, random.fork(), network, swarm.network);
    const shared = { world, hosts, options: swarm, network };
    this.#operator = new Operator({
      ...shared,
      random: random.fork(),
      join: (kind) => this.#join(kind),
    });
    this.#nemesis = new Nemesis({
      ...shared,
      random: random.fork(),
      spared: new Set(options.spare),
      maySpare: (host) => this.#maySpare(host),
      lost: (host) => this.#operator.lost(host),
    });
    world.trace('sim', 'seed', `${seed} ${JSON.stringify(swarm)}`);
  }

  get steps(): number {
    return this.#turns.steps;
  }

  get blows(): number {
    return this.#nemesis.blows;
  }

  async perform(): Promise<void> {
    const world = this.#world;
    const options = this.#options;
    const random = this.#random;
    const hosts = this.#hosts;
    const { checkers } = this;
    await found(world, this.#founding, (node) => this.#host(node));
    for (const host of hosts.values()) host.start();
    if (options.witnesses.enabled) await this.#addWitnesses();
    const log = new OperationLog();
    const shared = { world, hosts, checkers, log, options: options.clients };
    const clients = Array.from(
      { length: options.clients.count },
      (_, at) => new Client(`c${at + 1}`, { ...shared, random: random.fork() }),
    );
    const watchers = Array.from({ length: options.clients.watchers }, (_, at) => {
      const prefix = groupPrefix(`g${(at % options.clients.groups) + 1}`);
      return new Watcher(`w${at + 1}`, { ...shared, random: random.fork(), prefix });
    });
    const flood = new Flood({ ...shared, random: random.fork() });
    const keyOperator = isEncrypted(options)
      ? new KeyOperator({ world, hosts, checkers, options, random: random.fork() })
      : undefined;
    this.#nemesis.start();
    keyOperator?.start();
    this.#operator.start();
    flood.start();
    for (const client of clients) client.start();
    for (const watcher of watchers) watcher.start();
    await this.#turns.until(() => false, options.faultyMs);
    this.#nemesis.end();
    this.#operator.end();
    keyOperator?.end();
    flood.end();
    const liveness: LivenessComponents = {
      world,
      hosts,
      checkers,
      clients,
      options,
      network: this.#network,
      random: random.fork(),
      runUntil: (done, limitMs) => this.#turns.until(done, limitMs),
    };
    if (options.lastingFaults) {
      const patient = { ...options.clients, ...PROBE };
      const probe = new Client('c0', { ...shared, options: patient, random: random.fork() });
      await requireProgressAmidFaults(liveness, probe);
    }
    await requireLiveness(liveness);
    for (const watcher of watchers) watcher.settle();
    this.#check(log);
  }

  /** Checks the clients' history independently. */
  #check(log: OperationLog): void {
    const world = this.#world;
    const verdict = checkLinearizable(log.operations);
    world.count(`history ${verdict.kind}`);
    world.count('operations checked', log.operations.length);
    if (verdict.kind !== 'violation') return;
    const { group, placed, stuck } = verdict;
    const facts = {
      group,
      placed: placed.length,
      last: JSON.stringify(placed.at(-1)),
      stuck: stuck.map((operation) => JSON.stringify(operation)).join('\n      '),
    };
    this.checkers.fail('linearizability', 'clients see one copy of the data', facts);
  }

  async #addWitnesses(): Promise<void> {
    const { count, replicas, settled } = this.#options.witnesses;
    for (let left = count; left > 0; left--) this.#join('witness');
    this.#operator.admitWitnesses();
    if (!settled) return;
    const isSettled = () => {
      const confState = leaderOf(this.#hosts.values())?.process?.status.confState;
      if (confState?.witnesses?.length !== count || confState.votersOutgoing.length > 0)
        return false;
      // A witness makes an even number of replicas odd.
      return confState.voters.length === replicas + 1 - (replicas % 2);
    };
    this.#world.calm = true;
    if (!(await this.#turns.until(isSettled, SETTLE_MS))) {
      const facts = { config: this.checkers.history.lastConfig.what };
      this.checkers.fail('liveness', 'a witness joins, and votes if it is needed', facts);
    }
    this.#world.calm = false;
  }

  #join(kind: MemberKind = 'replica'): NodeId {
    const id = `${kind === 'witness' ? 'x' : 'n'}${this.#hosts.size + 1}`;
    this.#world.count('join');
    const keyring = [...this.#hosts.values()].find(({ up }) => up)?.process?.keyring;
    const host = this.#host(id, kind === 'witness');
    // Every other one has a grant, which is newer than the log; the rest have to catch up.
    if (keyring && this.#hosts.size % 2 === 0) host.keyFile.keys = keyring.keys;
    host.start();
    return id;
  }

  #host(id: NodeId, isWitness = false): Host {
    const random = this.#random.fork();
    const host: Host = new Host(id, {
      isWitness,
      world: this.#world,
      network: this.#network,
      connections: this.#connections,
      checkers: this.checkers,
      options: this.#options,
      random: this.#random.fork(),
      started: (_, process) => {
        const options = this.#options.clients;
        hostSingleton(process, { world: this.#world, random, options });
      },
      gaveUp: () => this.#operator.lost(host),
    });
    this.#hosts.set(id, host);
    if (isWitness) {
      this.checkers.witnesses.ids.add(id);
      this.#network.distantMs.set(id, witnessDelayMs(this.#options));
    }
    return host;
  }

  /**
   * Limits the faults to what replication tolerates: without the lost machine the others must still
   * be a quorum of every member's current and pending configurations. During membership changes
   * that is hard to determine, so no machine is lost meanwhile.
   */
  #maySpare(host: Host): boolean {
    const hosts = [...this.#hosts.values()];
    if (hosts.some(({ doubtful }) => doubtful)) return false;
    const latest = parseConfig(this.checkers.history.lastConfig.what);
    const rest = new Set(hosts.filter((other) => other !== host).map(({ id }) => id));
    return isQuorum(latest, rest) && hosts.every((other) => !hasChangeAhead(other));
  }
}

function hasChangeAhead({ process, disk }: Host): boolean {
  const log = process?.log ?? disk.durable.log;
  const from = process?.applied ?? log.baseIndex;
  for (let index = from + 1; index <= log.lastIndex; index++) {
    if (log.entryAt(index)?.kind === 'config') return true;
  }
  return false;
}
