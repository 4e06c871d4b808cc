/**
 * Replicas and witnesses with the product's default timing, on virtual time: a message or a write
 * takes a turn of the event loop, and the witnesses' links take `roundTripMs`.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Test } from 'tap';
import { type ConsensusOptions, timingOf } from '../../src/consensus/consensus-options.ts';
import { seededRandom } from '../../src/lib/random.ts';
import type { MemoryDisk } from '../consensus/memory-storage.ts';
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
  readonly fatal: unknown[] = [];
  /** The keys of all replicas; replace the array to change them. */
  keys: readonly Uint8Array[] = [Buffer.alloc(32, 1)];
  readonly #options: SiteOptions;
  #writes = 0;

  private constructor(options: SiteOptions) {
    this.#options = options;
    const onFatal = (error: unknown) => this.fatal.push(error);
    this.cluster = new TestCluster({
      clock: this.clock,
      random: seededRandom(1),
      consensus: { tickMs: timingOf({}).tickMs, onFatal, ...options.consensus },
      witnessKeys: () => this.keys,
    });
  }

  /** Resolves when the voters are settled. The test fails if a member ends by itself. */
  static async start(t: Test, options: SiteOptions = {}): Promise<WitnessSite> {
    const site = new WitnessSite(options);
    t.teardown(() => site.run(site.cluster.stop()));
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

  async startWitness(name: string, options: ConsensusOptions = {}): Promise<void> {
    const { network } = this.cluster;
    const oneWayMs = (this.#options.roundTripMs ?? 0) / 2;
    for (const replica of 'abcde') {
      network.delay(replica, name, oneWayMs);
      network.delay(name, replica, oneWayMs);
    }
    await this.run(this.cluster.startWitness(name, options));
  }

  /** Waits until all running members have these voters, and no joint configuration. */
  untilVoters(voters: string): Promise<void> {
    const { members, witnesses } = this.cluster;
    return this.until(() => {
      const running = [...members.values()].map(({ consensus }) => consensus);
      return [...running, ...witnesses.values()].every((member) => {
        const { confState } = member.status();
        return confState.voters.join('') === voters && confState.votersOutgoing.length === 0;
      });
    }, 10);
  }

  /** Returns the leader and another replica. */
  async pair(): Promise<[leader: TestMember, follower: TestMember]> {
    const leader = await this.leader();
    return [leader, this.cluster.followers(leader)[0] as TestMember];
  }

  disk(name: string): MemoryDisk {
    return this.cluster.disks.get(name) as MemoryDisk;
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

  /** Writes `count` keys, each in an entry of its own. */
  async writeMany(member: TestMember, count: number, value: object = {}): Promise<void> {
    for (let left = count; left > 0; left--) await this.write(member, value);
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
}
