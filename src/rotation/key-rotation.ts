/**
 * `skein rotate` on one node: its commands, this node's answer to the leader and, while it leads,
 * the loop that advances a rotation and renews a CA certificate that is about to expire. All state
 * is in the rotation record. Without a rotation nothing runs here.
 */

import * as v from 'valibot';
import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer, declareMessage } from '../actors/messages/message.ts';
import { authorityEndMs } from '../api/auth/pki.ts';
import type { Consensus } from '../consensus/types.ts';
import { ROTATION_LEVEL, requireLevel } from '../consensus/versions.ts';
import { type ClusterKeys, isBefore, PHASES, type Stage, stageOf } from '../encryption/key-set.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import { count } from '../lib/schema.ts';
import { readMembers } from '../membership/members.ts';
import type { Mesh } from '../mesh/types.ts';
import { checkUnchanged } from '../store/keys.ts';
import type { Store, Transaction } from '../store/types.ts';
import { type BeginComponents, beginning } from './begin.ts';
import { type Answer, decide, enter } from './decide.ts';
import { renewedKeys, replacedKeys } from './next-keys.ts';
import {
  followRotation,
  putRotation,
  ROTATION_KEY,
  type RotationRecord,
  readRotation,
} from './record.ts';

export type KeyRotationComponents = BeginComponents & {
  readonly store: Store;
  readonly mesh: Pick<Mesh, 'self' | 'request' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'onLeadership' | 'levels'>;
  /** The stage of the keys with which this node's certificates were issued. */
  readonly issuedAt: () => Stage;
  /** True if this disk holds no data from before the current data key. */
  readonly isPurged: () => Promise<boolean>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

/** Asks a replica whether it has reached a stage. */
export const HAS_REACHED_STAGE = declareMessage({
  method: 'node.keys',
  senders: ['replica'],
  body: v.object({ generation: count, phase: v.picklist(PHASES) }),
  answer: v.boolean(),
  deadlineMs: 5_000,
});

const ASK_AGAIN = { initialMs: 200, maxMs: 60_000 };
/** The longest sleep between steps, because timers do not notice adjustments of the wall clock. */
const SLEEP_MS_MAX = 3_600_000;
/**
 * How long before its expiry the CA certificate is renewed. Longer than a kubeconfig is valid, so
 * that no valid kubeconfig still holds the old certificate when it expires.
 */
const RENEW_BEFORE_MS = 400 * 86_400_000;
/** Each conflict means that a node joined or was removed, or that the rotation moved on. */
const CONFLICTS_MAX = 10;

/** Key rotation on one node. The constructor starts it. */
export class KeyRotation {
  readonly #components: KeyRotationComponents;
  readonly #shutdown = new AbortController();
  readonly #unfollow: readonly (() => void)[];
  #leading = false;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  /** Something changed that the current step may have missed. */
  #again = false;
  /** Steps since the last change. */
  #attempt = 0;

  constructor(components: KeyRotationComponents) {
    this.#components = components;
    const { mesh, inbox, consensus, store } = components;
    inbox.serve(HAS_REACHED_STAGE, (stage) => this.#hasReached(stage));
    this.#unfollow = [
      followRotation(store, () => this.#wake()),
      mesh.onPeer(() => {
        if (readRotation(store)?.pending.length) this.#wake();
      }),
      consensus.onLeadership(({ kind }) => {
        this.#leading = kind === 'gained';
        this.#wake();
      }),
    ];
  }

  /**
   * Begins a rotation, in which the old keys stay trusted for `graceMs`. Rejects with
   * config-invalid during another one.
   */
  start(graceMs: number): Promise<void> {
    return this.#commit(() => {
      if (this.#isUnderWay()) {
        throw new SkeinError(
          'config-invalid',
          'a rotation is under way (see skein status); end it with skein rotate --finish, or replace all keys at once with skein rotate --revoke',
        );
      }
      return this.#beginning((keys) => replacedKeys(keys, 'trust'), graceMs);
    });
  }

  /** Replaces the keys and ends the trust in all earlier ones at once. */
  revoke(): Promise<void> {
    return this.#commit(() => this.#beginning((keys) => replacedKeys(keys, 'drop'), 0));
  }

  /** Ends the trust in the old keys now. Rejects with config-invalid without a rotation. */
  finish(): Promise<void> {
    const { store, clock } = this.#components;
    return this.#commit(() => {
      const record = readRotation(store);
      if (record === undefined || !this.#isUnderWay()) {
        const text = 'no old keys are trusted, so there is nothing to finish; see skein status';
        throw new SkeinError('config-invalid', text);
      }
      const nodes = readMembers(store).map(({ node }) => node);
      return {
        checks: [checkUnchanged(ROTATION_KEY, store.get(ROTATION_KEY))],
        operations: [putRotation(enter(record, 'drop', { nodes, nowMs: clock.nowMs() }))],
      };
    });
  }

  async stop(): Promise<void> {
    this.#shutdown.abort();
    this.#leading = false;
    this.#timer?.cancel();
    for (const unfollow of this.#unfollow) unfollow();
    await this.#running;
  }

  #isUnderWay(): boolean {
    return stageOf(this.#components.keyring.keys).phase !== 'drop';
  }

  #beginning(next: (keys: ClusterKeys) => Promise<ClusterKeys>, graceMs: number) {
    const { keyring, clock } = this.#components;
    const { keys } = keyring;
    return beginning(this.#components, () => next(keys), { graceMs, nowMs: clock.nowMs() });
  }

  /** Commits what `plan` makes of the newest state; after a conflict it plans again. */
  async #commit(plan: () => Transaction | Promise<Transaction>): Promise<void> {
    const { store, consensus } = this.#components;
    const { signal } = this.#shutdown;
    for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
      await store.readBarrier({ signal });
      requireLevel(consensus.levels().level, ROTATION_LEVEL);
      const result = await store.transact(await plan(), { signal });
      if (result.kind === 'committed') return store.readBarrier({ signal });
    }
    const text = 'the members or the keys change too fast; nothing was changed, try again';
    throw new SkeinError('overloaded', text, { retryable: true });
  }

  async #hasReached(stage: Stage): Promise<boolean> {
    const { issuedAt, isPurged } = this.#components;
    return !isBefore(issuedAt(), stage) && (stage.phase !== 'drop' || (await isPurged()));
  }

  #wake(): void {
    this.#attempt = 0;
    this.#run();
  }

  #run(): void {
    const { clock, log } = this.#components;
    this.#timer?.cancel();
    this.#again = this.#running !== undefined;
    if (this.#again || !this.#leading) return;
    // Not in the turn of the caller, which may be an apply.
    this.#running = Promise.resolve()
      .then(() => this.#step())
      .catch((error: unknown) => {
        if (this.#leading) log.warn({ error: messageOf(error) }, 'a step of skein rotate failed');
        return this.#backoffMs();
      })
      .then((delayMs) => {
        this.#running = undefined;
        if (this.#again) return this.#run();
        if (delayMs === Number.POSITIVE_INFINITY || !this.#leading) return;
        this.#timer = clock.after(Math.min(delayMs, SLEEP_MS_MAX), () => this.#run());
      });
  }

  /** Takes one step as the leader. Resolves with the time until the next, which may be infinite. */
  async #step(): Promise<number> {
    const { store, clock, log } = this.#components;
    const checks = [checkUnchanged(ROTATION_KEY, store.get(ROTATION_KEY))];
    const record = readRotation(store);
    if (record === undefined) return this.#maybeRenew();
    const answers = await this.#askPending(record);
    const nodes = readMembers(store).map(({ node }) => node);
    const decision = decide(record, { nodes, answers, nowMs: clock.nowMs() });
    if (decision.kind === 'complete') return this.#maybeRenew();
    if (decision.kind === 'wait') {
      const { untilMs = Number.POSITIVE_INFINITY } = decision;
      const askMs = record.pending.length > 0 ? this.#backoffMs() : Number.POSITIVE_INFINITY;
      return Math.max(0, Math.min(untilMs - clock.nowMs(), askMs));
    }
    const operations = [putRotation(decision.record)];
    const result = await store.transact({ checks, operations }, { signal: this.#shutdown.signal });
    if (result.kind === 'committed') log.info(decision.record, 'the rotation of keys moved on');
    return this.#backoffMs();
  }

  #backoffMs(): number {
    return backoffMs(this.#attempt++, ASK_AGAIN, this.#components.random);
  }

  async #askPending({ generation, phase, pending }: RotationRecord): Promise<Map<string, Answer>> {
    const { store, mesh } = this.#components;
    const stage = { generation, phase };
    const { signal } = this.#shutdown;
    const ask = (peer: string): Promise<Answer> =>
      (peer === mesh.self
        ? this.#hasReached(stage)
        : askPeer(mesh, HAS_REACHED_STAGE, { peer, body: stage, signal })
      ).then(
        (hasReached) => (hasReached ? 'confirmed' : 'working'),
        () => 'unreachable',
      );
    const asked = readMembers(store).filter(({ node }) => pending.includes(node));
    return new Map(
      await Promise.all(asked.map(async ({ node, peer }) => [node, await ask(peer)] as const)),
    );
  }

  /** Renews the CA's certificate if that is due. Resolves with the time until it is. */
  async #maybeRenew(): Promise<number> {
    const { keyring, consensus, store, clock, log } = this.#components;
    const { keys } = keyring;
    const dueInMs = authorityEndMs(keys.caCertificatePem) - RENEW_BEFORE_MS - clock.nowMs();
    if (dueInMs > 0) return dueInMs;
    if (consensus.levels().level < ROTATION_LEVEL) return SLEEP_MS_MAX;
    const { signal } = this.#shutdown;
    await store.readBarrier({ signal });
    if (keyring.keys !== keys) return 0;
    const result = await store.transact(await this.#beginning(renewedKeys, 0), { signal });
    if (result.kind === 'committed')
      log.info({}, "the certificate of the cluster's CA was renewed");
    return this.#backoffMs();
  }
}
