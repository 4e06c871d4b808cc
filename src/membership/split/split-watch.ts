/**
 * A replica's handling of a network cut between two machines that both reach a witness. The
 * follower asks the leader through the witness, and the leader answers. See README.md.
 */

import { randomUUID } from 'node:crypto';
import { networkInterfaces } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { Split, SplitState } from '../../contracts/split.ts';
import type { ValueCipher } from '../../encryption/value-cipher.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { cidrContains, familyOf } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import type { PathMesh } from '../../mesh/paths.ts';
import type { Mesh, PeerId, PeerInfo } from '../../mesh/types.ts';
import { type Answer, ASK_LEADER, LEADER_ADDRESSES, type Question } from './protocol.ts';

export type SplitWatchComponents = {
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer' | 'request'> & Pick<PathMesh, 'onPath'>;
  readonly inbox: Inbox;
  /** True while this node leads with a quorum. */
  readonly leads: () => boolean;
  /** A cipher whose key all replicas share. */
  readonly cipher: Pick<ValueCipher, 'encrypt' | 'decrypt'>;
  readonly clock: Clock;
  readonly log: Logger;
  /** Default: true for an address in a subnet of one of this host's devices. */
  readonly isOnLink?: (address: string) => boolean;
};

type Follower = Parameters<Split['follow']>[0];

const ASK_MS = 1000;
/**
 * The state returns to `whole` if no answer (on the follower) or question (on the leader) has
 * confirmed it for this long.
 */
const STATE_MS = 5000;
const WHOLE: SplitState = { kind: 'whole' };
const CUT_OFF =
  'the link to the leader is cut, and only the witness reaches both machines: this node has given up its addresses and fencing leases, and is not Ready; repair the network between the two machines';

/** Runs from its creation until `stop`. */
export class SplitWatch implements Split {
  readonly #components: SplitWatchComponents;
  readonly #unfollow: readonly (() => void)[];
  #state: SplitState = WHOLE;
  #confirmedMs = 0;
  #follower: Follower | undefined;
  #timer: Timer | undefined;
  #isAsking = false;
  #isStopped = false;

  constructor(components: SplitWatchComponents) {
    const { mesh, inbox } = components;
    this.#components = components;
    inbox.serve(LEADER_ADDRESSES, (question) => this.#answer(question));
    this.#unfollow = [
      mesh.onPeer(() => this.#schedule()),
      // If the other machine notices a cut first, its relayed link replaces ours without a peer event.
      mesh.onPath((_peer, path) => {
        if (path?.via !== undefined) this.#schedule();
      }),
    ];
    this.#schedule();
  }

  state(): SplitState {
    return this.#state;
  }

  /** Returns `problem; remedy` while this node is cut off. */
  problem(): string | undefined {
    return this.#state.kind === 'cut-off' ? CUT_OFF : undefined;
  }

  follow(follower: Follower): () => void {
    this.#follower = follower;
    return () => {
      if (this.#follower === follower) this.#follower = undefined;
    };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const unfollow of this.#unfollow) unfollow();
  }

  /**
   * In a cluster of two replicas with a witness: if there is no direct link to the other replica,
   * returns that replica and the connected witnesses. Otherwise undefined.
   */
  #apart(): { readonly other: PeerInfo; readonly witnesses: readonly PeerId[] } | undefined {
    const peers = this.#components.mesh.peers();
    const [other, third] = peers.filter(({ witness }) => !witness);
    if (other === undefined || third !== undefined || peers.length === 1) return undefined;
    if (other.connected && other.via === undefined) return undefined;
    const witnesses = peers.filter(({ witness, connected }) => witness && connected);
    return { other, witnesses: witnesses.map(({ peer }) => peer) };
  }

  #schedule(): void {
    if (this.#isStopped || (this.#state === WHOLE && this.#apart() === undefined)) return;
    this.#timer ??= this.#components.clock.after(ASK_MS, () => this.#tick());
  }

  #tick(): void {
    const { clock, leads } = this.#components;
    this.#timer = undefined;
    const isOld = clock.monotonicMs() - this.#confirmedMs >= STATE_MS;
    // `cut-off` ends as soon as the cut does, but `leading` ends only by age. The follower may have
    // announced an address at the last moment, so the leader keeps repeating its own announcements.
    if (isOld || (this.#state.kind === 'cut-off' && !this.#mustAsk())) this.#become(WHOLE);
    if (!this.#isAsking && !leads()) void this.#ask();
    this.#schedule();
  }

  #mustAsk(): boolean {
    return this.#apart() !== undefined && !this.#components.leads();
  }

  async #ask(): Promise<void> {
    const { mesh, cipher, log } = this.#components;
    const apart = this.#apart();
    if (apart === undefined || apart.witnesses.length === 0) return;
    const isCutOff = this.#state.kind === 'cut-off';
    const question: Question = { peer: apart.other.peer, nonce: randomUUID(), isCutOff };
    this.#isAsking = true;
    try {
      const asked = apart.witnesses.map((peer) =>
        askPeer(mesh, ASK_LEADER, { peer, body: question }),
      );
      const answer = await Promise.any(asked);
      const addresses = cipher.decrypt(question.nonce, answer.addresses);
      if (addresses === undefined || !this.#mustAsk() || this.#isStopped) return;
      if (this.#apart()?.other.connected && !this.#isOneSite(answer)) this.#become(WHOLE);
      else this.#become({ kind: 'cut-off', addresses: JSON.parse(addresses.toString('utf8')) });
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'no leader answers through a witness');
    } finally {
      this.#isAsking = false;
    }
  }

  #isOneSite({ followerAt, leaderAt }: Answer): boolean {
    const { isOnLink = isOnHostLink } = this.#components;
    if (leaderAt === undefined || followerAt === undefined) return false;
    if (leaderAt === followerAt) return true;
    // For IPv4, the follower's address must be local as well. A witness at the leader's site sees
    // the leader's private address, whose range our own site may use too.
    return isOnLink(leaderAt) && (familyOf(leaderAt) === 'IPv6' || isOnLink(followerAt));
  }

  #answer({ nonce, isCutOff }: Question): Uint8Array {
    const { leads, cipher } = this.#components;
    if (!leads()) throw new SkeinError('not-leader', 'this node does not lead');
    if (isCutOff) this.#become({ kind: 'leading' });
    return cipher.encrypt(nonce, Buffer.from(JSON.stringify(this.#follower?.addresses() ?? [])));
  }

  #become(state: SplitState): void {
    const { clock, log } = this.#components;
    const before = this.#state;
    this.#confirmedMs = clock.monotonicMs();
    if (isDeepStrictEqual(state, before)) return;
    this.#state = state;
    if (state.kind === 'cut-off') log.warn({ addresses: state.addresses }, CUT_OFF);
    else if (before.kind === 'cut-off') log.info({}, 'this node no longer gives way to the other');
    this.#follower?.changed();
    this.#schedule();
  }
}

function isOnHostLink(address: string): boolean {
  const entries = Object.values(networkInterfaces()).flat();
  return entries.some((entry) => entry?.cidr && cidrContains(entry.cidr, address));
}
