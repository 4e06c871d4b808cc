/**
 * Replicas and witnesses with the product's default timing, on virtual time: a message or a write
 * takes a turn of the event loop, and the witnesses' links take `roundTripMs`.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Test } from 'tap';
import { type ConsensusOptions, timingOf } from '../../src/consensus/consensus-options.ts';
import { createWitness, type Witness } from '../../src/consensus/witness/witness.ts';
import { createLogger, silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { createMemoryStorage, MemoryDisk } from '../consensus/memory-storage.ts';
import { TestCluster, type TestMember } from './consensus-cluster.ts';
import { put } from './store-values.ts';
import { VirtualClock } from './virtual-clock.ts';

export type SiteOptions = {
  /** Default a and b; the first one bootstraps. */
  readonly replicas?: readonly string[];
  /** Default 0. */
  readonly roundTripMs?: number;
  readonly consensus?: ConsensusOptions;
};

const HANG_MS = 120_000;
/** Longer than the time after its start for which a member has a longer election timeout. */
const CALM_MS = 11_000;

/** A site whose witness is called `w`. */
export class WitnessSite {
  readonly clock = new VirtualClock();
  readonly cluster: TestCluster;
  readonly witnesses = new Map<string, Witness>();
  readonly fatal: unknown[] = [];
  /** The keys of all replicas; replace the array to change them. */
  keys: readonly Uint8Array[] = [Buffer.alloc(32, 1)];
  readonly #options: SiteOptions;
  readonly #random = seededRandom(1);
  #writes = 0;

  private constructor(options: SiteOptions) {
    this.#options = options;
    const onFatal = (error: unknown) => this.fatal.push(error);
    this.cluster = new TestCluster({
      clock: this.clock,
      random: this.#random,
      consensus: { tickMs: timingOf({}).tickMs, onFatal, ...options.consensus },
      witnessKeys: () => this.keys,
    });
  }

  /** Resolves when the voters are settled. The test fails if a member ends by itself. */
  static async start(t: Test, options: SiteOptions = {}): Promise<WitnessSite> {
    const site = new WitnessSite(options);
    t.teardown(() => site.#stop());
    const [first = 'a', ...others] = options.replicas ?? ['a', 'b'];
    await site.run(site.cluster.start(first, { bootstrap: true }));
    for (const name of others) await site.addReplica(name);
    await site.addWitness('w');
    await site.pass(CALM_MS);
    return site;
  }

  async addReplica(name: string): Promise<void> {
    await this.run(this.cluster.start(name));
    await this.run((await this.leader()).consensus.addMember(name));
  }

  async addWitness(name: string): Promise<void> {
    await this.startWitness(name);
    await this.run((await this.leader()).consensus.addMember(name, 'witness'));
  }

  async startWitness(name: string): Promise<void> {
    const { network, disks } = this.cluster;
    const oneWayMs = (this.#options.roundTripMs ?? 0) / 2;
    for (const replica of 'abcde') {
      network.delay(replica, name, oneWayMs);
      network.delay(name, replica, oneWayMs);
    }
    const disk = disks.get(name) ?? new MemoryDisk();
    disks.set(name, disk);
    const logger = process.env['SKEIN_TEST_LOG'] ? createLogger('debug') : silentLogger;
    const witness = createWitness(
      {
        mesh: network.start(name),
        storage: createMemoryStorage(disk, { nodeId: name, clusterId: 'test' }),
        clock: this.clock,
        random: this.#random.fork(),
        logger: logger.child({ member: name }),
      },
      { ...this.#options.consensus, onFatal: (error) => this.fatal.push(error) },
    );
    this.witnesses.set(name, await this.run(witness));
  }

  /** Kills the process of a replica or a witness; its disk stays. */
  kill(name: string): void {
    const witness = this.witnesses.get(name);
    if (witness === undefined) this.cluster.kill(name);
    this.witnesses.delete(name);
    this.cluster.network.kill(name);
    void witness?.stop();
  }

  witness(name = 'w'): Witness {
    const witness = this.witnesses.get(name);
    if (witness === undefined) throw new Error(`${name} does not run`);
    return witness;
  }

  /** Waits for a replica that leads the newest term. */
  async leader(): Promise<TestMember> {
    const find = () => {
      const members = [...this.cluster.members.values()];
      const newest = Math.max(...members.map(({ consensus }) => consensus.status().term));
      return members.find(({ leadership }) => {
        const last = leadership.at(-1);
        return last?.kind === 'gained' && last.term === newest;
      });
    };
    await this.until(() => find() !== undefined);
    return find() as TestMember;
  }

  /** Writes a new key through `member`; resolves with the key and the time it took. */
  async write(member: TestMember, value: object = {}): Promise<{ key: string; ms: number }> {
    const key = `/test/things//${this.#writes++}`;
    const startMs = this.clock.monotonicMs();
    await this.run(member.store.transact({ checks: [], operations: [put(key, value)] }));
    return { key, ms: this.clock.monotonicMs() - startMs };
  }

  /** Lets time pass, `turnMs` per turn, until `work` has ended. */
  async run<T>(work: Promise<T>, turnMs = 1): Promise<T> {
    let isDone = false;
    const end = () => {
      isDone = true;
    };
    work.then(end, end);
    await this.until(() => isDone, turnMs);
    return work;
  }

  async until(condition: () => boolean, turnMs = 5): Promise<void> {
    for (let passedMs = 0; !condition(); passedMs += turnMs) {
      if (this.fatal.length > 0) throw this.fatal[0];
      if (passedMs > HANG_MS) throw new Error(`not within ${HANG_MS} ms: ${condition}`);
      await nextTurn();
      this.clock.advance(turnMs);
    }
  }

  pass(ms: number): Promise<void> {
    const endMs = this.clock.monotonicMs() + ms;
    return this.until(() => this.clock.monotonicMs() >= endMs, Math.min(10, ms));
  }

  async #stop(): Promise<void> {
    const witnesses = [...this.witnesses.values()].map((witness) => witness.stop());
    await this.run(Promise.all([this.cluster.stop(), ...witnesses]));
  }
}
