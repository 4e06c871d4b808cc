/** Keeps the digests of the connected replicas' access settings, to report those that differ. */

import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage, UNCHECKED } from '../../actors/messages/message.ts';
import { sleep } from '../../lib/async.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode } from '../../lib/errors.ts';
import type { Infer } from '../../lib/schema.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { type AccessDigests, describeDifferences, parseDigests } from './differences.ts';

export type AccessComparisonComponents = {
  readonly clock: Clock;
  readonly mesh: Pick<Mesh, 'self' | 'request' | 'peers' | 'onPeer'>;
  readonly inbox: Inbox;
  /** The node name of a replica; undefined for other peers. */
  readonly nodeOf: (peer: PeerId) => string | undefined;
  /** The digests of the settings that are in force here. */
  readonly own: () => AccessDigests;
};

type Question = Infer<typeof ACCESS_SETTINGS.body>;

/** Returns a replica's `AccessDigests`. `hasNews` makes the receiver ask back. */
export const ACCESS_SETTINGS = declareMessage({
  method: 'node.access-settings',
  senders: ['replica'],
  body: v.object({ hasNews: v.boolean() }),
  answer: UNCHECKED,
  deadlineMs: 5_000,
});

const RETRY = { initialMs: 1_000, maxMs: 60_000 };

/** Begins at its creation. Sends nothing while no link and no setting changes. */
export class AccessComparison {
  readonly #components: AccessComparisonComponents;
  readonly #stopping = new AbortController();
  readonly #unsubscribe: () => void;
  readonly #answers = new Map<PeerId, AccessDigests>();
  /** The question that each peer is to get next. */
  readonly #due = new Map<PeerId, Question>();
  /** A peer gets one question at a time, so that an older answer cannot replace a newer one. */
  readonly #asking = new Set<PeerId>();

  constructor(components: AccessComparisonComponents) {
    const { mesh, inbox, own } = components;
    this.#components = components;
    inbox.serve(ACCESS_SETTINGS, ({ hasNews }, from) => {
      if (hasNews) this.#ask(from, { hasNews: false });
      return own();
    });
    this.#unsubscribe = mesh.onPeer(({ kind, peer }) => {
      // The peer may come back with other settings, or with a release that does not answer.
      this.#answers.delete(peer);
      if (kind === 'connected') this.#ask(peer, { hasNews: true });
    });
    this.announce();
  }

  /** Tells the other replicas that the settings here have changed. */
  announce(): void {
    for (const { peer } of this.#components.mesh.peers()) this.#ask(peer, { hasNews: true });
  }

  /** The settings that differ, with their nodes; undefined if there are none. */
  problem(): string | undefined {
    const { mesh, nodeOf, own } = this.#components;
    if (this.#answers.size === 0) return undefined;
    const named = [...this.#answers, [mesh.self, own()] as const].flatMap(([peer, digests]) => {
      const node = nodeOf(peer);
      return node === undefined ? [] : [[node, digests] as const];
    });
    return describeDifferences(new Map(named));
  }

  stop(): void {
    this.#stopping.abort();
    this.#unsubscribe();
  }

  #ask(peer: PeerId, { hasNews }: Question): void {
    this.#due.set(peer, { hasNews: hasNews || this.#due.get(peer)?.hasNews === true });
    if (this.#asking.has(peer)) return;
    this.#asking.add(peer);
    void this.#askWhileDue(peer);
  }

  async #askWhileDue(peer: PeerId): Promise<void> {
    const { clock, mesh } = this.#components;
    const { signal } = this.#stopping;
    for (let failures = 0; ; ) {
      const question = this.#due.get(peer);
      this.#due.delete(peer);
      if (question === undefined || signal.aborted || !this.#isLinkedReplica(peer)) break;
      try {
        const answer = await askPeer(mesh, ACCESS_SETTINGS, { peer, body: question, signal });
        this.#answers.set(peer, parseDigests(answer));
        failures = 0;
      } catch (error) {
        this.#answers.delete(peer);
        // Release 0.5.0 does not serve the method. Nor does a replica that is still starting, and
        // that replica announces itself later.
        if (hasCode(error, 'remote-failed')) continue;
        this.#ask(peer, question);
        await sleep(backoffMs(failures++, RETRY), clock, signal).catch(() => {});
      }
    }
    this.#asking.delete(peer);
  }

  #isLinkedReplica(peer: PeerId): boolean {
    const peers = this.#components.mesh.peers();
    return peers.some((one) => one.peer === peer && one.connected && !one.witness);
  }
}
