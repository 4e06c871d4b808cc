/**
 * Edge machines join with both kinds of token, announce addresses, are promoted and are removed, under
 * a few names and through any member at once. Like guests they have records and grants, but no process.
 */

import { OUR_LEVELS, WORKERS_LEVEL } from '../../../src/consensus/versions.ts';
import { stageOf } from '../../../src/encryption/key-set.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { JoinGrant } from '../../../src/membership/joining/join-grant.ts';
import { workerOfNode } from '../../../src/membership/worker-records.ts';
import type { Checkers } from '../checkers/checkers.ts';
import { EDGE } from '../checkers/roles.ts';
import type { Services } from '../machine/boot.ts';
import type { Process } from '../machine/process.ts';
import type { World } from '../world/world.ts';

type Components = { readonly world: World; readonly random: Random; readonly checkers: Checkers };

type Trust = keyof typeof EDGE;
type Member = Pick<Process, 'clock'> & Pick<Services, 'store' | 'consensus'> & Keys;
type Keys = { readonly keyring: NonNullable<Process['keyring']> };

export const CLUSTER = {
  clusterId: 'sim',
  clusterCidr: '10.244.0.0/16',
  serviceCidr: '10.96.0.0/16',
};
const NAMES = ['east', 'west', 'north'];
const TOKEN_SECONDS = 3_600;
const ACTS = ['join', 'join', 'join', 'announce', 'promote', 'remove'] as const;
/** Edge machines have neither a Node nor pods. */
const NO_OBJECTS = {
  get: async () => ({}),
  list: async () => ({ items: [] }),
  delete: async () => {},
};

export class RoleChanges {
  readonly #components: Components;
  readonly #tokens: Partial<Record<Trust, string>> = {};
  #machines = 0;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Does one thing through this member. Resolves with its name, if it had an effect. */
  async act({ clock, keyring }: Process, services: Services): Promise<string | undefined> {
    const { random, checkers } = this.#components;
    if (keyring === undefined || services.consensus.levels().level < WORKERS_LEVEL)
      return undefined;
    if (checkers.roles.replicasMax === Infinity) {
      checkers.roles.replicasMax = checkers.roles.replicas + 1;
    }
    return this[random.pick(ACTS)]({ ...services, clock, keyring }, random.pick(NAMES));
  }

  async join(member: Member, node: string): Promise<string | undefined> {
    const { world, random, checkers } = this.#components;
    const { store, clock } = member;
    const trust = random.pick(['trusted', 'trusted', 'untrusted'] as const);
    let tokenId = this.#tokens[trust] ?? '';
    if (!world.product.tokenSecret(store, clock, tokenId)) {
      const role = trust === 'untrusted' ? 'worker' : undefined;
      tokenId = (await world.product.issueToken(store, clock, TOKEN_SECONDS, role)).id;
      this.#tokens[trust] = tokenId;
    }
    const peer = `${EDGE[trust]}${++this.#machines}`;
    const grant = await world.product.acceptJoin(
      {
        ...this.#granting(member),
        log,
        replicasMax: checkers.roles.replicasMax,
        isAlive: async () => false,
        hasPods: async () => false,
        remove: (name) => this.remove(member, name),
      },
      { peer, tokenId },
      { peer, node, ...this.#place(), version: 'sim', levels: OUR_LEVELS },
    );
    if ('role' in grant) return `${trust} worker joined`;
    this.#granted(peer, grant);
    return 'replica joined';
  }

  /** As at the start of a session. */
  async announce({ store }: Member, node: string): Promise<string | undefined> {
    const known = workerOfNode(store, node);
    if (known === undefined) return undefined;
    const record = { ...known, ...this.#place() };
    const { kind } = await this.#components.world.product.putWorker(store, record, {
      mustExist: true,
    });
    return kind === 'written' ? 'worker moved' : undefined;
  }

  /** Tries any node, also an untrusted one. */
  async promote(member: Member, node: string): Promise<string | undefined> {
    const { product } = this.#components.world;
    const peer = workerOfNode(member.store, node)?.peer ?? '';
    if (!(await product.nodeRoles(member.store).promote(node))) return undefined;
    this.#granted(peer, await product.grantReplica(this.#granting(member), peer));
    return 'worker promoted';
  }

  async remove({ store }: Member, node: string): Promise<string | undefined> {
    const { world, checkers } = this.#components;
    const { peer } = await world.product.removeNode(
      {
        store,
        log,
        clusterId: CLUSTER.clusterId,
        client: NO_OBJECTS as never,
        consensus: { removeMember: async () => {} },
        mesh: { self: '', request: async () => undefined },
      },
      node,
    );
    if (peer === undefined) return undefined;
    checkers.roles.removed(peer);
    return 'node removed';
  }

  #granting({ keyring, store, consensus }: Member) {
    const group = { addMember: async () => {}, levels: () => consensus.levels() };
    return { cluster: CLUSTER, keyring, store, consensus: group };
  }

  #granted(peer: string, grant: JoinGrant): void {
    this.#components.checkers.rotation.granted(peer, stageOf(grant).generation);
  }

  /** All at one address: a machine that finds its name taken replaces its former self. */
  #place() {
    return { api: `10.0.0.1:${this.#components.random.pick([6443, 6444, 6445])}`, addresses: [] };
  }
}
