/**
 * Feature levels of the members: every member asks each peer that connects for its levels, and the
 * leader raises the cluster's level once all members have supported a higher one for a while. A
 * disconnected member is asked again when it is back: until then the level is not raised, because
 * the member may return with another version.
 */

import * as v from 'valibot';
import type { NodeId, RaftStatus } from '../../raft/types.ts';
import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY } from '../actors/messages/message.ts';
import type { Clock } from '../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { count } from '../lib/schema.ts';
import type { Mesh } from '../mesh/types.ts';
import { encodeGroupCommand } from './group-command.ts';
import { commonLevel, FIRST_LEVELS, type LevelRange, OUR_LEVELS, parseLevels } from './versions.ts';

/** Returns the feature levels that a member supports, and the level that it has applied. */
export const MEMBER_LEVELS = declareMessage({
  method: 'consensus.levels',
  senders: ['replica', 'witness'],
  body: NO_BODY,
  answer: v.object({
    min: count,
    max: count,
    level: v.optional(count),
    product: v.optional(v.string(), ''),
  }),
  deadlineMs: 5000,
});

export type LevelOptions = {
  /**
   * The levels that this member supports. Default: those of this release. Tests and simulations run
   * several side by side.
   */
  readonly understood?: LevelRange;
  /** This version's name in messages. Default: none. */
  readonly product?: string;
  /**
   * How long all members must have supported a level before the cluster is raised to it. Default 30
   * s: time to roll back an upgrade.
   */
  readonly raiseAfterMs?: number;
  /** Whether the applied state forbids a higher level for now. Default: it never does. */
  readonly isHeld?: () => Promise<boolean>;
  /**
   * Whether this member's version is on trial, so that the member may still be rolled back to
   * another version. Default: never.
   */
  readonly isOnTrial?: (() => Promise<boolean>) | undefined;
};

/** A member's supported levels, and its version's name. */
export type MemberLevels = LevelRange & { readonly product: string };

export type LevelReport = {
  /** The cluster's level. */
  readonly level: number;
  /** By member, including this one; without members that have not answered since they connected. */
  readonly members: ReadonlyMap<NodeId, MemberLevels>;
};

export type LevelKeeperComponents = Pick<LevelOptions, 'isOnTrial'> & {
  readonly mesh: Mesh;
  readonly inbox: Inbox;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the cluster's level. */
  readonly level: () => number;
  /** Appends an entry, if this member leads. */
  readonly propose: (data: Uint8Array) => void;
  /** Returns why this member must not continue if `peer` is at that level, or undefined. */
  readonly fault: (level: number, peer: NodeId) => SkeinError | undefined;
  readonly onFatal: (error: unknown) => void;
  /** See `LevelOptions.isHeld`. */
  readonly hold?: Hold | undefined;
};

type Hold = {
  readonly isHeld: () => Promise<boolean>;
  readonly readBarrier: () => Promise<void>;
};

type MemberParts = Pick<
  LevelKeeperComponents,
  'mesh' | 'inbox' | 'clock' | 'logger' | 'propose' | 'onFatal'
> & {
  readonly stateMachine: { readonly level: number; fault(level: number): SkeinError | undefined };
  readonly readBarrier: () => Promise<void>;
  readonly isWitness: (peer: NodeId) => boolean;
};

const RAISE_AFTER_MS = 30_000;
/** Interval of checks, and of repeated proposals of an entry that was not committed. */
const ROUND_MS = 500;
const PROPOSE_AGAIN_MS = 5_000;

/**
 * Assumed of a member that does not serve MEMBER_LEVELS. It is asked again every round: a member of
 * any release connects before its consensus has started.
 */
const NOT_SERVED: MemberLevels = { ...FIRST_LEVELS, product: '' };

/** Returns the level keeper of a member, with the defaults stated at LevelOptions. */
export function createLevelKeeper(parts: MemberParts, options: LevelOptions = {}): LevelKeeper {
  const { stateMachine, readBarrier, isWitness } = parts;
  const { understood = OUR_LEVELS, product = 'unnamed', isHeld, isOnTrial } = options;
  return new LevelKeeper(
    {
      ...parts,
      level: () => stateMachine.level,
      isOnTrial,
      hold: isHeld && { isHeld, readBarrier },
      // A witness is not trusted, so the level that it reports must not make a replica stop. The
      // replica learns the true level from the log.
      fault: (level, peer) => (isWitness(peer) ? undefined : stateMachine.fault(level)),
    },
    { ...understood, product },
    options.raiseAfterMs ?? RAISE_AFTER_MS,
  );
}

export class LevelKeeper {
  readonly #components: LevelKeeperComponents;
  readonly #own: MemberLevels;
  readonly #raiseAfterMs: number;
  readonly #known = new Map<NodeId, MemberLevels>();
  readonly #asking = new Set<NodeId>();
  readonly #shutdown = new AbortController();
  #possible: { readonly level: number; readonly sinceMs: number } | undefined;
  #wasHeld = false;
  #nextRoundMs = 0;
  #proposedMs = Number.NEGATIVE_INFINITY;

  constructor(components: LevelKeeperComponents, own: MemberLevels, raiseAfterMs: number) {
    this.#components = components;
    this.#own = own;
    this.#raiseAfterMs = raiseAfterMs;
  }

  start(): void {
    const { mesh, inbox, level, isOnTrial } = this.#components;
    inbox.serve(MEMBER_LEVELS, async () => {
      // Peers treat this error as NOT_SERVED: they do not raise the level, and ask again.
      if (isOnTrial && (await isOnTrial()))
        throw new SkeinError('remote-failed', 'this version is on trial');
      return { ...this.#own, level: level() };
    });
    for (const { peer, connected } of mesh.peers()) if (connected) this.connected(peer);
  }

  stop(): void {
    this.#shutdown.abort();
  }

  connected(peer: NodeId): void {
    void this.#ask(peer);
  }

  /** A disconnected peer may return with another version. */
  disconnected(peer: NodeId): void {
    this.#known.delete(peer);
  }

  report(): LevelReport {
    const { mesh, level } = this.#components;
    return { level: level(), members: new Map([...this.#known, [mesh.self, this.#own]]) };
  }

  /** Must be called at every tick. */
  observe(status: RaftStatus): void {
    const { clock, level, hold } = this.#components;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#nextRoundMs) return;
    this.#nextRoundMs = nowMs + ROUND_MS;
    for (const [peer, levels] of this.#known) if (levels === NOT_SERVED) void this.#ask(peer);
    const common = status.role === 'leader' ? this.#commonLevel(status) : undefined;
    if (common === undefined || common <= level()) {
      this.#possible = undefined;
      return;
    }
    if (this.#possible?.level !== common) this.#possible = { level: common, sinceMs: nowMs };
    if (nowMs - this.#possible.sinceMs < this.#raiseAfterMs) return;
    if (nowMs - this.#proposedMs < PROPOSE_AGAIN_MS) return;
    this.#proposedMs = nowMs;
    if (hold === undefined) this.#raise(common);
    else void this.#raiseUnlessHeld(common, hold);
  }

  /**
   * Raises the level unless the applied state forbids it (`isHeld`). A new leader may not have
   * applied the entry that forbids it yet, so a "no" is checked again after a read barrier.
   */
  async #raiseUnlessHeld(common: number, { isHeld, readBarrier }: Hold): Promise<void> {
    const { logger } = this.#components;
    const possible = this.#possible;
    try {
      const held = (await isHeld()) || (await readBarrier().then(isHeld));
      if (held && !this.#wasHeld) logger.info({ to: common }, 'an upgrade holds the feature level');
      this.#wasHeld = held;
      if (!held && this.#possible === possible) this.#raise(common);
    } catch (error) {
      logger.debug({ reason: messageOf(error) }, 'the hold on the feature level is unknown');
    }
  }

  #raise(common: number): void {
    const { level, logger, propose } = this.#components;
    logger.info({ from: level(), to: common }, 'all members understand a higher feature level');
    propose(encodeGroupCommand({ kind: 'level', level: common }));
  }

  #commonLevel({ confState }: RaftStatus): number | undefined {
    const { voters, votersOutgoing, learners, learnersNext } = confState;
    const { mesh } = this.#components;
    const others = new Set([...voters, ...votersOutgoing, ...learners, ...learnersNext]);
    others.delete(mesh.self);
    for (const peer of others) if (!this.#known.has(peer)) void this.#ask(peer);
    return commonLevel([this.#own, ...[...others].map((peer) => this.#known.get(peer))]);
  }

  async #ask(peer: NodeId): Promise<void> {
    if (this.#asking.has(peer) || this.#shutdown.signal.aborted) return;
    const { mesh, logger } = this.#components;
    this.#asking.add(peer);
    try {
      const answer = await askPeer(mesh, MEMBER_LEVELS, { peer, signal: this.#shutdown.signal });
      const { level, product } = answer;
      const understood = parseLevels(answer);
      if (understood === undefined) return;
      this.#known.set(peer, { ...understood, product });
      if (level !== undefined) this.#mustUnderstand(level, peer);
    } catch (error) {
      if (hasCode(error, 'remote-failed')) this.#known.set(peer, NOT_SERVED);
      else
        logger.debug(
          { peer, reason: messageOf(error) },
          'a member did not answer with its feature levels',
        );
    } finally {
      this.#asking.delete(peer);
    }
  }

  /**
   * Ends this member if `peer` has applied a level above those that we support. A level below our
   * range is no error, because the peer may just be lagging.
   */
  #mustUnderstand(level: number, peer: NodeId): void {
    const { fault, onFatal } = this.#components;
    const found = level > this.#own.max ? fault(level, peer) : undefined;
    if (found !== undefined) onFatal(found);
  }
}
