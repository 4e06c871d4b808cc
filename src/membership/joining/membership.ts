/**
 * Follows the cluster's members: the mesh admits exactly them, a copy is stored for the next start,
 * and our own record is kept current. A node that was removed stops.
 *
 * The newest list of members is used, whatever its source; a list's age is the revision of the
 * newest change in it. The list in our own replica is not enough, because it may lag far behind. A
 * node that joins reads the log from the beginning, and a node that returns has only its former
 * state. If the leader is missing from that old list, the node would refuse the leader and never
 * catch up.
 */

import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { anyRecord, askPeer, declareMessage } from '../../actors/messages/message.ts';
import type { Consensus } from '../../consensus/types.ts';
import {
  type ClusterFile,
  type DataPaths,
  writeClusterFile,
} from '../../data-directory/data-dir.ts';
import { writeReturnFile } from '../../data-directory/return-file.ts';
import type { Keyring } from '../../encryption/keyring.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { count } from '../../lib/schema.ts';
import { checkClaim, nextStart } from '../../mesh/introduction.ts';
import type { JoinableMesh } from '../../mesh/mesh.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { Store } from '../../store/types.ts';
import {
  admitMembers,
  followMembers,
  type MemberList,
  memberOfPeer,
  putMember,
  readMemberList,
} from '../members.ts';
import { removedError } from '../removal.ts';
import { parseOffer } from '../return-offer.ts';
import { currentCidrs, followCidrs } from '../second-family.ts';
import { REMOVED } from '../witness-protocol.ts';
import { parseMemberList } from './join-grant.ts';
import { refusedError } from './own-identity.ts';
import { ownRecord, recordOnMachine } from './own-record.ts';
import {
  decideSuperseded,
  type Succession,
  type Supersession,
  supersededError,
} from './superseded.ts';

export type MembershipComponents = {
  readonly core: {
    readonly cluster: ClusterFile;
    readonly keyring: Pick<Keyring, 'keys' | 'onChange'>;
    readonly mesh: JoinableMesh;
    readonly inbox: Inbox;
    readonly nodeAddresses: readonly string[];
    readonly store: Store;
    readonly supersession: Supersession;
    readonly consensus: Pick<Consensus, 'status'>;
  };
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called when this node was removed from the cluster. */
  readonly onRemoved: (error: SkeinError) => void;
  /** Called when this node must stop without touching its pods. */
  readonly onFatal: (error: Error) => void;
};

/**
 * Sent to every member that connects. The answer is that member's list of members if the list is
 * newer than `membersRevision`, and otherwise has no fields.
 */
export const NEWER_MEMBERS = declareMessage({
  method: 'node.members',
  senders: ['replica'],
  body: v.object({ membersRevision: count }),
  answer: anyRecord<Partial<MemberList>>(),
  deadlineMs: 5_000,
});

const ANNOUNCE_BACKOFF = { initialMs: 100, maxMs: 5000 };

export type StartedMembership = {
  /** Resolves when this node learns of its removal, before `cluster.json` records the removal. */
  readonly whenRemoved: Promise<void>;
  /** Stops following, and resolves after the pending writes of `cluster.json`. */
  stop(): Promise<void>;
};

/** Starts following the member records. */
export function startMembership(components: MembershipComponents): StartedMembership {
  return new Membership(components);
}

class Membership {
  readonly #components: MembershipComponents;
  readonly #stopping = new AbortController();
  readonly #removal = Promise.withResolvers<void>();
  readonly #unfollow: () => void;
  #file: ClusterFile;
  #writing = Promise.resolve();
  #retry: Timer | undefined;
  #removed = false;
  #supersededBy: string | undefined;
  /**
   * The id of the recovered cluster whose `superseded` refusal was last ignored. The refusal is
   * repeated with every dial, and is logged only once.
   */
  #disobeyed: string | undefined;

  constructor(components: MembershipComponents) {
    this.#components = components;
    const { core } = components;
    const { mesh, inbox, store, cluster, keyring } = core;
    this.#file = cluster;
    const saveKeys = () => this.#write({ ...this.#file, ...keyring.keys });
    if (!isDeepStrictEqual(keyring.keys.rotation, cluster.rotation)) saveKeys();
    const unfollowKeys = keyring.onChange(saveKeys);
    const unfollow = followMembers(store, (list) => {
      this.#follow(list);
      void this.#maybeDropForeignList();
    });
    const unfollowCidrs = followCidrs(store, () => this.#saveCidrs());
    const unlisten = mesh.onPeer(({ kind, peer }) => {
      if (kind === 'connected') void this.#ask(peer);
    });
    this.#unfollow = () => {
      unfollow();
      unfollowCidrs();
      unfollowKeys();
      unlisten();
    };
    inbox.serve(NEWER_MEMBERS, ({ membersRevision }) => {
      const { members, witnesses = [], membersRevision: ours = 0 } = this.#file;
      return ours > membersRevision ? { members, witnesses, membersRevision: ours } : {};
    });
    inbox.serve(REMOVED, ({ clusterId }) => {
      if (clusterId === cluster.clusterId) this.#endAsRemoved();
      return {};
    });
    const startMs = components.clock.monotonicMs();
    core.supersession.follow((succession) => this.#onSuperseded(succession, startMs));
    void this.#announce(0);
  }

  get whenRemoved(): Promise<void> {
    return this.#removal.promise;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#retry?.cancel();
    this.#unfollow();
    await this.#writing;
  }

  /** Adopts `list`, unless ours is newer. */
  #follow({ members, witnesses = [], membersRevision }: MemberList): void {
    // Until the first record is applied the copy from the last run, or from the grant, is used.
    if (members.length === 0 || membersRevision < (this.#file.membersRevision ?? 0)) return;
    const { core, config } = this.#components;
    const { mesh } = core;
    admitMembers(mesh, { members, witnesses }, config.peers);
    const settled = this.#file.settled || members.some(({ peer }) => peer === mesh.self);
    const { witnesses: had = [], ...file } = this.#file;
    const same = JSON.stringify([members, witnesses]) === JSON.stringify([file.members, had]);
    if (same && settled === this.#file.settled) return;
    const listed = { members, ...(witnesses.length > 0 && { witnesses }), membersRevision };
    this.#write({ ...file, ...listed, settled });
  }

  /**
   * Drops our saved list of members if it is newer than the list in our up-to-date replica. Such a
   * list came from a member whose log has diverged. Until the store's revision caught up, the list
   * would hide every membership change, including the return of that member.
   */
  async #maybeDropForeignList(): Promise<void> {
    const { store } = this.#components.core;
    const { signal } = this.#stopping;
    const { membersRevision = 0 } = this.#file;
    const isAhead = () => membersRevision > readMemberList(store).membersRevision;
    if (!isAhead()) return;
    const isCurrent = await store.readBarrier({ signal }).then(
      () => !signal.aborted,
      () => false,
    );
    if (!isCurrent || !isAhead() || this.#file.membersRevision !== membersRevision) return;
    this.#file = { ...this.#file, membersRevision: 0 };
    this.#follow(readMemberList(store));
  }

  /** Saves a second address family for the next start. */
  #saveCidrs(): void {
    const { core, log } = this.#components;
    const cidrs = currentCidrs(core.store, this.#file);
    if (cidrs.clusterCidr === this.#file.clusterCidr) return;
    log.warn(cidrs, 'the cluster has a second address family; restart this node to use it');
    this.#write({ ...this.#file, ...cidrs });
  }

  /** Asks a member for changes that neither our replica nor the copy of our last run contains. */
  async #ask(peer: string): Promise<void> {
    const { core, log } = this.#components;
    const { membersRevision = 0 } = this.#file;
    const request = { peer, body: { membersRevision }, signal: this.#stopping.signal };
    try {
      const answer = await askPeer(core.mesh, NEWER_MEMBERS, request);
      if (answer.members === undefined) return;
      this.#follow(parseMemberList(answer));
      await this.#maybeDropForeignList();
    } catch (error) {
      // The previous release does not serve this method.
      log.debug({ peer, error: messageOf(error) }, 'a member did not send its list of members');
    }
  }

  #write(file: ClusterFile): void {
    const { paths, log } = this.#components;
    this.#file = file;
    this.#writing = this.#writing
      .then(() => writeClusterFile(paths.cluster, file))
      .catch((error: unknown) => {
        log.error({ error: messageOf(error) }, 'cluster.json could not be saved');
      });
  }

  /**
   * Saves the start number to disk. Rejects unless the number is durable, because the same number
   * must never be recorded for two starts.
   */
  #countStart(starts: number): Promise<void> {
    const { paths, log } = this.#components;
    const file = { ...this.#file, starts };
    this.#file = file;
    const counted = this.#writing
      .then(() => writeClusterFile(paths.cluster, file))
      .then(() => recordOnMachine(paths, file, log));
    // The caller gets the failure.
    this.#writing = counted.catch(() => {});
    return counted;
  }

  /** Writes our addresses to our member record; retries while there is no quorum. */
  async #announce(attempt: number): Promise<void> {
    const { core, config, paths, clock, random, log, onFatal } = this.#components;
    const { store, mesh, cluster, nodeAddresses } = core;
    const { signal } = this.#stopping;
    if (signal.aborted) return;
    try {
      await store.readBarrier({ signal });
      const start = nextStart(cluster);
      // Check our start number again after the read barrier. The members that accepted our hello
      // message may not yet have applied the record of our last start.
      const refusal = checkClaim(
        { start, incarnation: mesh.incarnation },
        memberOfPeer(store, mesh.self),
      );
      if (refusal !== undefined) return onFatal(refusedError(paths.root, 'the cluster', refusal));
      signal.throwIfAborted();
      await this.#countStart(start);
      signal.throwIfAborted();
      const record = {
        ...ownRecord(mesh, config, start),
        ...(nodeAddresses.length > 1 && { nodeAddresses }),
      };
      // The member that admitted us created our record; only the first node creates its own.
      const mustExist = !(cluster.founder && !this.#file.settled);
      const outcome = await putMember(store, record, { mustExist });
      if (outcome.kind === 'written') {
        log.info({ addresses: record.addresses }, 'the addresses of this node were announced');
      }
      if (outcome.kind === 'absent') this.#endAsRemoved();
    } catch (error) {
      if (signal.aborted) return;
      log.debug({ error: messageOf(error) }, 'the addresses of this node cannot be announced yet');
      const delayMs = backoffMs(attempt, ANNOUNCE_BACKOFF, random);
      this.#retry = clock.after(delayMs, () => void this.#announce(attempt + 1));
    }
  }

  #onSuperseded({ clusterId: by, offer }: Succession, startMs: number): void {
    if (this.#supersededBy === by || this.#stopping.signal.aborted) return;
    const { core, clock, log, paths, onFatal } = this.#components;
    const decision = decideSuperseded({
      hasLeader: core.consensus.status().leader !== undefined,
      upMs: clock.monotonicMs() - startMs,
      members: core.mesh.peers().length + 1,
      isOffered: parseOffer(offer)?.fork.clusterId === this.#file.clusterId,
    });
    if (decision === 'ignore') {
      if (this.#disobeyed === by) return;
      this.#disobeyed = by;
      const text =
        'a former member was recovered as a cluster of its own, although this one works: remove it here (skein remove), and reset it there';
      log.error({ cluster: by }, text);
      return;
    }
    this.#supersededBy = by;
    if (decision === 'return' && offer !== undefined) {
      this.#acceptOffer(by, offer);
      return;
    }
    this.#write({ ...this.#file, supersededBy: by });
    void this.#writing.then(() => onFatal(supersededError(by, paths.root)));
  }

  /** The next start joins the recovered cluster; see src/recovery/returning/. */
  #acceptOffer(clusterId: string, offer: string): void {
    const { clock, log, paths, onFatal } = this.#components;
    const text =
      'the other machine was recovered; this node returns to it, and its containers go on';
    log.warn({ cluster: clusterId }, text);
    const file = { clusterId, offer, peer: this.#file.peer, atMs: clock.nowMs() };
    this.#writing = this.#writing
      .then(() => writeReturnFile(paths.root, file))
      .then(() => onFatal(new SkeinError('role-changed', text)), onFatal);
  }

  #endAsRemoved(): void {
    if (this.#removed || this.#stopping.signal.aborted) return;
    this.#removed = true;
    this.#removal.resolve();
    const { paths, onRemoved } = this.#components;
    this.#write({ ...this.#file, removed: true });
    const error = removedError(this.#file.clusterId, paths.root);
    void this.#writing.then(() => onRemoved(error));
  }
}
