/**
 * The operator of the cluster's keys: runs `skein rotate` in all its forms through any member, while
 * guests join and are removed. A guest has a member record and a grant, but no process. All
 * machines that may ever run have their records from the start, so one that begins late is like a
 * member that was offline. A closed site has neither, so that all members confirm a rotation, and
 * the key for its witnesses changes.
 */

import type { NodeId } from '../../../raft/types.ts';
import { OUR_LEVELS } from '../../../src/consensus/versions.ts';
import { stageOf } from '../../../src/encryption/key-set.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import { memberKey } from '../../../src/membership/members.ts';
import { put } from '../../support/store-values.ts';
import type { Checkers } from '../checkers/checkers.ts';
import type { Services } from '../machine/boot.ts';
import type { Host } from '../machine/host.ts';
import type { Process } from '../machine/process.ts';
import { exponential, type SwarmOptions } from '../world/swarm.ts';
import { isClosedSite } from '../world/witness-swarm.ts';
import type { World } from '../world/world.ts';
import { CLUSTER, RoleChanges } from './role-changes.ts';

export type KeyOperatorComponents = {
  readonly world: World;
  readonly random: Random;
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly checkers: Checkers;
  readonly options: SwarmOptions;
};

/** Resolves with the name of what was done, if anything was. */
type Command = (process: Process, services: Services) => Promise<string | undefined>;

const GUESTS_MAX = 3;
const GRACES_MS = [0, 200, 2_000];
const TOKEN_SECONDS = 3_600;
/** Mean duration of each exchange with a joining machine. */
const JOIN_STEP_MS = 50;

const recordOf = (peer: string) => ({ peer, node: peer, addresses: [], api: `${peer}:6443` });

export class KeyOperator {
  readonly #components: KeyOperatorComponents;
  #ended = false;
  #guests = 0;

  constructor(components: KeyOperatorComponents) {
    this.#components = components;
  }

  start(): void {
    const { world, options } = this.#components;
    const { keyChangeEveryMs } = options;
    world.after(0, () => this.#enrol());
    this.#every(keyChangeEveryMs, (_, services) => this.#rotate(services));
    if (isClosedSite(options)) return;
    this.#every(keyChangeEveryMs / 2, (process, services) => this.#changeGuests(process, services));
    const roles = new RoleChanges(this.#components);
    const act: Command = (process, services) => roles.act(process, services);
    // Three at once, so that they race.
    this.#every(keyChangeEveryMs / 2, (process, services) => {
      this.#run(act);
      this.#run(act);
      return act(process, services);
    });
  }

  end(): void {
    this.#ended = true;
  }

  #isEnrolled(): boolean {
    return this.#components.checkers.rotation.members.has('n1');
  }

  #every(meanMs: number, command: Command): void {
    const { world, random } = this.#components;
    world.after(exponential(random, meanMs), () => {
      if (this.#ended) return;
      if (this.#isEnrolled()) this.#run(command);
      this.#every(meanMs, command);
    });
  }

  /** Runs `command` on any member that is up. */
  #run(command: Command): void {
    const { world, random, hosts } = this.#components;
    const { process, services } = random.pick([...hosts.values()]);
    if (process === undefined || services === undefined) return;
    process.turn(() => {
      command(process, services).then(
        (done) => {
          if (done === undefined) return;
          world.count(done);
          world.trace(process.id, 'keys', done);
        },
        (error: unknown) => {
          if (!(error instanceof world.product.SkeinError)) world.fail(error);
          world.trace(process.id, 'keys-refused', String(error));
        },
      );
    });
  }

  #enrol(): void {
    if (this.#ended || this.#isEnrolled()) return;
    const { world, options } = this.#components;
    const length = isClosedSite(options)
      ? options.founders
      : Math.max(options.founders, options.membersMax) + 2;
    const peers = Array.from({ length }, (_, at) => `n${at + 1}`);
    const operations = peers.map((peer) => put(memberKey(peer), recordOf(peer)));
    this.#run(async (_, { store }) => void (await store.transact({ checks: [], operations })));
    world.after(options.electionTicks * options.tickMs, () => this.#enrol());
  }

  async #rotate({ rotation }: Services): Promise<string> {
    const { random } = this.#components;
    const form = random.pick(['start', 'start', 'start', 'finish', 'revoke'] as const);
    await (form === 'start' ? rotation?.start(random.pick(GRACES_MS)) : rotation?.[form]());
    return `rotation ${form}`;
  }

  async #changeGuests({ clock }: Process, { store }: Services): Promise<string | undefined> {
    const { world, random, checkers } = this.#components;
    const guests = [...checkers.rotation.members].filter((peer) => peer.startsWith('guest'));
    if (random.chance(guests.length / GUESTS_MAX)) {
      await world.product.deleteMember(store, random.pick(guests));
      return 'guest removed';
    }
    const { id } = await world.product.issueToken(store, clock, TOKEN_SECONDS);
    world.after(exponential(random, JOIN_STEP_MS), () => {
      if (!this.#ended) this.#run((process, services) => this.#admit(process, services, id));
    });
    return undefined;
  }

  async #admit({ clock, keyring }: Process, { store, consensus }: Services, tokenId: string) {
    const { world, random, checkers } = this.#components;
    const { product } = world;
    if (!keyring || !product.tokenSecret(store, clock, tokenId)) return undefined;
    const peer = `guest${++this.#guests}`;
    const addMember = () =>
      new Promise<void>((resolve) => clock.after(exponential(random, JOIN_STEP_MS), resolve));
    const grant = await product.acceptJoin(
      {
        cluster: CLUSTER,
        keyring,
        store,
        log: silentLogger,
        replicasMax: Infinity,
        consensus: { addMember, levels: () => consensus.levels() },
        hasPods: async () => false,
        isAlive: async () => false,
        remove: async () => {},
      },
      { peer, tokenId },
      { ...recordOf(peer), version: 'sim', levels: OUR_LEVELS },
    );
    if ('role' in grant) throw new Error('a guest became a worker');
    checkers.rotation.granted(peer, stageOf(grant).generation);
    return 'guest joined';
  }
}
