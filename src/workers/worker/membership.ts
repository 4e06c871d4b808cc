/**
 * A worker's membership: the mesh admits the replicas that its copy names, `cluster.json` keeps them for
 * the next start, and a promotion, a recovery of the cluster or a removal ends the worker.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { MemberRecord, NodeFile, WorkerFile } from '../../data-directory/data-dir.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { parseGrant } from '../../membership/joining/join-grant.ts';
import { followMembers, memberPlaces, ZONE_LABEL } from '../../membership/members.ts';
import { currentCidrs, followCidrs } from '../../membership/second-family.ts';
import { REMOVED } from '../../membership/witness-protocol.ts';
import type { OnDemandMesh } from '../../mesh/on-demand.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import type { StoreReader } from '../../store/types.ts';
import { keyOf } from '../followed.ts';
import { GRANT_KEYS, type Successor } from '../protocol.ts';
import { orderHomes } from './homes.ts';

export type WorkerEnd = 'promoted' | 'recovered' | 'removed';

export type WorkerMembershipComponents = {
  readonly mesh: Pick<Mesh, 'request'> & Pick<OnDemandMesh, 'admitOnDemand'>;
  readonly inbox: Inbox;
  readonly copy: StoreReader;
  readonly log: Logger;
  /** Replaces `cluster.json` durably. */
  readonly save: (file: NodeFile) => Promise<void>;
  /** Called after the change has been written to `cluster.json`. */
  readonly onEnd: (why: WorkerEnd) => void;
};

/** Number of the only start that a worker announces. Its first start as a replica has a higher one. */
export const WORKER_START = 1;

export class WorkerMembership {
  readonly #components: WorkerMembershipComponents;
  readonly #hints: readonly string[];
  readonly #unfollow: readonly (() => void)[];
  readonly #removal = Promise.withResolvers<void>();
  #file: WorkerFile;
  #writing = Promise.resolve();
  #isEnded = false;

  /** `hints` are further addresses at which any replica may be. Create it after the saved copy is loaded. */
  constructor(components: WorkerMembershipComponents, file: WorkerFile, hints: readonly string[]) {
    const { inbox, copy } = components;
    this.#components = components;
    this.#hints = hints;
    this.#file = file;
    this.#admit([], file.members);
    const changes = copy.revision();
    this.#unfollow = [
      followMembers(copy, ({ members }) => {
        // Ignore the members in the copy as it was loaded from disk, which may be older than
        // `cluster.json`.
        if (members.length > 0 && copy.revision() > changes) this.#update({ members });
      }),
      followCidrs(copy, () => this.#update(currentCidrs(copy, this.#file))),
    ];
    inbox.serve(REMOVED, () => this.removed());
  }

  get replicas(): readonly MemberRecord[] {
    return this.#file.members;
  }

  /** The replicas, in the order in which this worker tries them. */
  homes(): PeerId[] {
    const { copy } = this.#components;
    const { peer, node, members } = this.#file;
    const own = copy.get(keyOf('Node', node))?.object as Node | undefined;
    const zones = memberPlaces(copy);
    return orderHomes(
      { peer, zone: own?.metadata.labels?.[ZONE_LABEL] },
      members.map((member) => ({ peer: member.peer, zone: zones.get(member.peer)?.zone })),
    );
  }

  /** Fetches the keys from `by`, and rewrites `cluster.json` as a replica's file. */
  async promoted(by: PeerId): Promise<void> {
    const { mesh } = this.#components;
    if (this.#isEnded) return;
    const grant = parseGrant(await askPeer(mesh, GRANT_KEYS, { peer: by }));
    if (this.#isEnded) throw new SkeinError('aborted', 'this worker has ended');
    const { node, peer, localKey } = this.#file;
    const fresh = { founder: false, settled: false, starts: WORKER_START };
    await this.#endWith({ ...grant, node, peer, localKey, ...fresh }, 'promoted');
  }

  /**
   * Saves the recovered cluster's id together with its replicas, so that the worker cannot return
   * to a replica of the old cluster.
   */
  async recovered({ clusterId, members }: Successor): Promise<void> {
    if (!this.#isEnded) await this.#endWith({ ...this.#file, clusterId, members }, 'recovered');
  }

  /** Saves the address with which the worker has reached a replica. */
  saveAddress(api: string): void {
    this.#update({ api });
  }

  removed(): void {
    if (this.#isEnded) return;
    this.#removal.resolve();
    this.#update({ removed: true });
    this.#isEnded = true;
    void this.#writing.then(() => this.#components.onEnd('removed'));
  }

  /** Resolves when this node learns of its removal, before `cluster.json` records the removal. */
  get whenRemoved(): Promise<void> {
    return this.#removal.promise;
  }

  /** Resolves after pending writes. */
  async stop(): Promise<void> {
    this.#isEnded = true;
    for (const unfollow of this.#unfollow) unfollow();
    await this.#writing;
  }

  async #endWith(file: NodeFile, why: WorkerEnd): Promise<void> {
    const { save, onEnd } = this.#components;
    this.#isEnded = true;
    await this.#writing;
    await save(file).catch((error: unknown) => {
      this.#isEnded = false;
      throw error;
    });
    onEnd(why);
  }

  #update(change: Partial<WorkerFile>): void {
    const { save, log } = this.#components;
    const file = { ...this.#file, ...change };
    if (this.#isEnded || isDeepStrictEqual(file, this.#file)) return;
    this.#admit(this.#file.members, file.members);
    this.#file = file;
    this.#writing = this.#writing
      .then(() => save(file))
      .catch((error: unknown) => {
        log.error({ error: messageOf(error) }, 'cluster.json could not be saved');
      });
  }

  #admit(before: readonly MemberRecord[], now: readonly MemberRecord[]): void {
    const { mesh } = this.#components;
    for (const { peer } of before) {
      if (!now.some((member) => member.peer === peer)) mesh.admitOnDemand(peer, undefined);
    }
    for (const { peer, addresses } of now) {
      mesh.admitOnDemand(peer, { role: 'replica', addresses: [...addresses, ...this.#hints] });
    }
  }
}
