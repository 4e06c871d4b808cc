/**
 * One run in which a voter's disk is put back to an older image. That breaks what Raft assumes, and
 * so the laws of the other runs; README.md has those that hold instead.
 */

import type { NodeId } from '../../../raft/types.ts';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { put } from '../../support/store-values.ts';
import { Checkers } from '../checkers/checkers.ts';
import { checkerNames } from '../checkers/failing.ts';
import { leaderOf } from '../faults/nemesis.ts';
import { found, foundingOf } from '../founding.ts';
import { Connections } from '../machine/connections.ts';
import { unmountAll } from '../machine/fs-shim.ts';
import { Host } from '../machine/host.ts';
import { SimNetwork } from '../machine/network.ts';
import type { Outcome, RunOptions } from '../simulation.ts';
import { switches, switchOff } from '../switches.ts';
import { realProduct } from '../world/product.ts';
import { drawSwarm, shuffled } from '../world/swarm.ts';
import { performIn, Turns } from '../world/turns.ts';
import { NO_WITNESSES } from '../world/witness-swarm.ts';
import { asFailure, World } from '../world/world.ts';

/** The first voters, and the member that joins them. */
const SHAPES = {
  'three replicas': { voters: ['n1', 'n2', 'n3'], joins: undefined },
  'a witness': { voters: ['n1', 'n2'], joins: 'x3' },
  'a sole voter': { voters: ['n1'], joins: 'n2' },
} as const;
const WAIT_MS = 30_000;
/** By then a commit index is on every disk. */
const QUIET_MS = 2000;
const withoutFaults = switchOff(Object.keys(switches).filter((name) => name !== 'snapshots'));

/** Runs `seed`, as `runSeed` does. */
export async function runRollback(seed: number, options: RunOptions = {}): Promise<Outcome> {
  unmountAll();
  const world = new World(options.product ?? (await realProduct()), options.trace);
  const run = new RollbackRun(world, seededRandom(seed));
  await performIn(world, () => run.perform());
  const { nowMs: simulatedMs, counts } = world;
  const failure = world.failure === undefined ? undefined : asFailure(world.failure, simulatedMs);
  const { history, elections } = run.checkers;
  const figures = { committed: history.lastIndex, elections: elections.elections };
  return { seed, failure, simulatedMs, counts, steps: run.turns.steps, blows: 1, ...figures };
}

class RollbackRun {
  readonly checkers: Checkers;
  readonly turns: Turns;
  readonly #world: World;
  readonly #random: Random;
  readonly #shape: keyof typeof SHAPES;
  readonly #founding: ReturnType<typeof foundingOf>;
  readonly #network: SimNetwork;
  readonly #hosts: readonly Host[];
  readonly #acknowledged: string[] = [];
  /** The keys in the states of the members that were refused. */
  readonly #kept = new Set<string>();
  #writes = 0;

  constructor(world: World, random: Random) {
    this.#world = world;
    this.#random = random;
    this.turns = new Turns(world);
    this.#shape = random.pick([
      'three replicas',
      'a witness',
      'a witness',
      'a sole voter',
    ] as const);
    const { voters, joins } = SHAPES[this.#shape];
    const drawn = withoutFaults({ ...drawSwarm(random.fork(), 1), witnesses: NO_WITNESSES });
    const options = {
      ...drawn,
      autopilot: { votersMax: 3, promotionStableMs: 100, voterGoneMs: 60_000 },
    };
    const founding = { ...foundingOf(voters), level: OUR_LEVELS.max };
    this.#founding = founding;
    const skipped = new Set(checkerNames.filter((name) => name !== 'rollback'));
    this.checkers = new Checkers({ world, founding, holds: () => true, skipped });
    const network = new SimNetwork(world, random.fork(), options.network);
    this.#network = network;
    const connections = new Connections(world, random.fork(), network, options.network);
    const shared = { world, network, connections, options, checkers: this.checkers };
    this.#hosts = [...voters, ...(joins ? [joins] : [])].map(
      (id) =>
        new Host(id, {
          ...shared,
          random: random.fork(),
          isWitness: id.startsWith('x'),
          started: () => {},
          refused: ({ state }) => {
            for (const { key } of state.view('/').values()) this.#kept.add(key);
          },
        }),
    );
    world.calm = true;
  }

  async perform(): Promise<void> {
    const random = this.#random;
    await this.#assemble();
    await this.#work();
    const { victim, informed, absent } = this.#cast();
    const image = victim.disk.files.image();
    absent?.crash({ power: true });
    await this.#work();
    const absence = random.pick(['off', 'off', 'paused', 'present'] as const);
    this.#world.count(`rollback with ${this.#shape}, the informed member ${absence}`);
    if (absence === 'off') informed.crash({ power: true });
    if (absence === 'paused') informed.pause();
    if (absence !== 'present') this.#network.isolated.add(informed.id);
    victim.crash({ power: true });
    victim.disk.rollBack(image);
    for (const host of [victim, absent]) host?.start();
    if (absence !== 'present') await this.#work();
    this.#network.rejoin(informed.id);
    informed.resume();
    informed.start();
    await this.turns.until(() => false, WAIT_MS);
    await this.#write();
    await this.#check();
  }

  async #assemble(): Promise<void> {
    const { joins } = SHAPES[this.#shape];
    await found(this.#world, this.#founding, (id) => this.#host(id));
    for (const host of this.#hosts) host.start();
    if (joins === undefined) return;
    const { isWitness } = this.#host(joins);
    const { process, services } = (await this.#leader()) ?? {};
    process?.turn(
      () => void services?.consensus.addMember(joins, isWitness ? 'witness' : 'replica'),
    );
    const hasJoined = ({ process }: Host) =>
      process?.status.confState[isWitness ? 'voters' : 'learners'].includes(joins) === true;
    await this.#require('a member joins', () => this.#hosts.every(hasJoined));
  }

  /** The victim loses writes that the informed member has, and that the absent one never got. */
  #cast(): { victim: Host; informed: Host; absent: Host | undefined } {
    if (this.#shape === 'a sole voter') {
      return { victim: this.#host('n1'), informed: this.#host('n2'), absent: undefined };
    }
    const informed = this.#random.pick(this.#hosts.filter(({ isWitness }) => !isWitness));
    const [victim, absent] = shuffled(
      this.#random,
      this.#hosts.filter((host) => host !== informed),
    );
    return { victim: victim as Host, informed, absent };
  }

  /** Writes in one term or in several, few entries or enough for snapshots. */
  async #work(): Promise<void> {
    for (let terms = this.#random.pick([1, 1, 2, 3]); terms > 0; terms--) {
      for (let left = this.#random.pick([1, 3, 40]); left > 0; left--) await this.#write();
      await this.turns.until(() => false, QUIET_MS);
      const leader = terms > 1 ? await this.#leader() : undefined;
      leader?.crash({ power: true });
      leader?.start();
    }
  }

  async #write(): Promise<void> {
    const { process, services } = (await this.#leader()) ?? {};
    if (process === undefined || services === undefined) return;
    const operation = put(`/sim/things//${++this.#writes}`, {});
    let isOver = false;
    process.turn(async () => {
      const written = services.store.transact({ checks: [], operations: [operation] });
      if ((await written.catch(() => undefined)) !== undefined)
        this.#acknowledged.push(operation.key);
      isOver = true;
    });
    await this.turns.until(() => isOver, WAIT_MS);
  }

  async #check(): Promise<void> {
    const states = () =>
      this.#hosts.flatMap(({ process }) => (process && !process.isWitness ? process.state : []));
    const isOne = () => new Set(states().map((state) => state.digest())).size === 1;
    await this.#require('the replicas that are not refused have one state', isOne);
    const lacking = this.#acknowledged.filter((key) => states()[0]?.get(key) === undefined);
    if (lacking.length > 0) this.#world.count('writes that only a refused member has');
    const isKept = () => lacking.every((key) => this.#kept.has(key));
    await this.#require(
      'an acknowledged write is in the cluster, or with a refused member',
      isKept,
    );
    const refused = this.#hosts.filter(({ frozen }) => frozen);
    await this.#require('one rollback costs one member at most', () => refused.length <= 1);
    if (this.#shape === 'a sole voter') {
      await this.#require('a sole voter that went back is refused', () => refused[0]?.id === 'n1');
    }
  }

  async #require(law: string, holds: () => boolean): Promise<void> {
    if (holds() || (await this.turns.until(holds, WAIT_MS))) return;
    this.checkers.fail('rollback', law, { shape: this.#shape });
  }

  async #leader(): Promise<Host | undefined> {
    const find = () => leaderOf(this.#hosts.filter(({ services }) => services !== undefined));
    if (find() === undefined) await this.turns.until(() => find() !== undefined, WAIT_MS);
    return find();
  }

  #host(id: NodeId): Host {
    return this.#hosts.find((host) => host.id === id) as Host;
  }
}
