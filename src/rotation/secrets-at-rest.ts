/**
 * Encryption at rest for operators: its status (the key, its age, and earlier data on every node's
 * disk), and changes to it. A change is one write to the replicated state; each node then purges
 * its own disk.
 */

import * as v from 'valibot';
import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY } from '../actors/messages/message.ts';
import type { Consensus } from '../consensus/types.ts';
import { ENCRYPTION_LEVEL } from '../consensus/versions.ts';
import type { SecretsNodeStatus, SecretsStatus } from '../control/types.ts';
import type { MemberRecord } from '../data-directory/data-dir.ts';
import type { Keyring } from '../encryption/keyring.ts';
import {
  checkKinds,
  DEFAULT_KINDS,
  type EncryptionRecord,
  encodeRecord,
  newRecord,
} from '../encryption/record.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import { count, type Infer } from '../lib/schema.ts';
import { readMembers } from '../membership/members.ts';
import type { Mesh } from '../mesh/types.ts';
import { ENCRYPTION_RECORD_KEY, type Encryption } from '../store/encryption.ts';
import { checkUnchanged } from '../store/keys.ts';
import type { Store } from '../store/types.ts';
import { Purge } from './purge.ts';
import { WitnessPurge } from './witness-purge.ts';

/** Returns how far a replica has purged its disk of data from before the current data key. */
export const PURGE_PROGRESS = declareMessage({
  method: 'node.secrets',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.object({
    /** The revision of the current encryption record, 0 if there is none. */
    record: count,
    /** Describes the older data that is still on the disk. */
    left: v.optional(v.string()),
  }),
  deadlineMs: 3_000,
});

export type SecretsComponents = {
  readonly store: Store;
  readonly encryption: Encryption;
  readonly keyring: Pick<Keyring, 'clusterKey'>;
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'oldestStored' | 'discardOld' | 'onLeadership' | 'levels'>;
  /** The paths of local snapshots from before the current record. Default: none. */
  readonly outdatedSnapshots?: () => Promise<readonly string[]>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

export type SecretsOptions = {
  /** Enable encryption in a cluster that never had it, as soon as all members support it. */
  readonly takeOver: boolean;
};

/** A change of the encryption. `kinds` keep their value, or the default, when omitted. */
export type SecretsChange = {
  readonly action: 'rotate' | 'enable' | 'disable';
  readonly kinds?: readonly string[];
};

type Progress = Infer<typeof PURGE_PROGRESS.answer>;

const TAKE_OVER_RETRY = { initialMs: 500, maxMs: 10_000 };

/** Encryption at rest on one node. Starts at once. */
export class SecretsAtRest {
  readonly #components: SecretsComponents;
  readonly #purge: Purge;
  readonly #witnessPurge: WitnessPurge;
  readonly #shutdown = new AbortController();
  readonly #unfollow: () => void;
  #leading = false;
  #retry: Timer | undefined;

  constructor(components: SecretsComponents, { takeOver }: SecretsOptions) {
    this.#components = components;
    this.#purge = new Purge(components);
    this.#witnessPurge = new WitnessPurge(components);
    components.inbox.serve(PURGE_PROGRESS, () => this.#progress());
    this.#unfollow = components.consensus.onLeadership(({ kind }) => {
      this.#leading = kind === 'gained';
      this.#retry?.cancel();
      if (this.#leading && takeOver) void this.#takeOver(0);
    });
  }

  /** Returns the status of the whole cluster, including nodes that do not answer. */
  async status(): Promise<SecretsStatus> {
    const { store, encryption, keyring } = this.#components;
    const record = encryption.inForce?.record;
    const members = readMembers(store);
    const nodes = await Promise.all([
      ...members.map((member) => this.#nodeStatus(member)),
      ...this.#witnessPurge.askAll(),
    ]);
    return {
      encrypted: (record?.key ?? null) !== null,
      kinds: record?.key ? record.kinds : [],
      ...(record?.key ? { dataKey: record.key.id } : {}),
      clusterKey: keyring.clusterKey.id,
      ...(record ? { since: record.madeAt } : {}),
      position: encryption.since,
      complete: nodes.every(({ state }) => state === 'done'),
      nodes: nodes.sort((left, right) => (left.node < right.node ? -1 : 1)),
    };
  }

  /**
   * Resolves when the change has been applied. Rejects with config-invalid when it is
   * contradictory, or not supported by every node.
   */
  async change({ action, kinds }: SecretsChange): Promise<void> {
    const { store, encryption, keyring, clock, log } = this.#components;
    await store.readBarrier();
    const current = encryption.inForce?.record;
    const on = (current?.key ?? null) !== null;
    if (action === 'rotate' && !on) {
      throw new SkeinError('config-invalid', 'nothing is encrypted: skein secrets enable');
    }
    if (action === 'disable' && !on) return;
    const wanted = validateKinds(kinds ?? (current?.key ? current.kinds : DEFAULT_KINDS));
    if (action === 'enable' && on && String(wanted) === String(current?.kinds)) return;
    this.#requireAbleMembers();
    const key = action === 'disable' ? undefined : keyring.clusterKey;
    const record = newRecord(key, wanted, clock.nowMs());
    // A member that is offline may still need the envelope.
    await this.#write({ ...record, ...(current?.envelope && { envelope: current.envelope }) });
    log.info({ action, kinds: wanted, key: record.key?.id }, 'the encryption of secrets changed');
  }

  /** True if Raft's files hold no data from before the current data key. */
  async isPurged(): Promise<boolean> {
    return (await this.#purge.left()) === undefined;
  }

  async stop(): Promise<void> {
    this.#shutdown.abort();
    this.#leading = false;
    this.#retry?.cancel();
    this.#unfollow();
    this.#witnessPurge.stop();
    await this.#purge.stop();
  }

  /** Fails when another change came first: the operator has to check again. */
  async #write(record: EncryptionRecord): Promise<void> {
    const { store } = this.#components;
    const result = await store.transact({
      checks: [checkUnchanged(ENCRYPTION_RECORD_KEY, store.get(ENCRYPTION_RECORD_KEY))],
      operations: [
        { op: 'put', key: ENCRYPTION_RECORD_KEY, value: encodeRecord(record), revisionOffset: -1 },
      ],
    });
    if (result.kind === 'committed') return;
    const text =
      'somebody else changed the encryption of secrets at the same moment; look at it, and try again';
    throw new SkeinError('overloaded', text, { retryable: true });
  }

  async #progress(): Promise<Progress> {
    // Read the record's revision first. If the record changed between the two reads, the other
    // order would report the purge for the old record as complete for the new one.
    const record = this.#recordRevision();
    const left = (await this.#purge.left()) ?? (await this.#components.outdatedSnapshots?.())?.[0];
    return left === undefined ? { record } : { record, left };
  }

  #recordRevision(): number {
    return this.#components.store.get(ENCRYPTION_RECORD_KEY)?.revision ?? 0;
  }

  async #nodeStatus({ node, peer }: MemberRecord): Promise<SecretsNodeStatus> {
    const ours = this.#recordRevision();
    try {
      const { record, left } = await this.#ask(peer);
      if (record !== ours) {
        return { node, state: 'pending', detail: 'it has not heard of the change' };
      }
      if (left !== undefined) return { node, state: 'pending', detail: `it holds ${left}` };
      return { node, state: 'done' };
    } catch (error) {
      return { node, state: 'unreachable', detail: messageOf(error) };
    }
  }

  async #ask(peer: string): Promise<Progress> {
    const { mesh } = this.#components;
    if (peer === mesh.self) return this.#progress();
    return askPeer(mesh, PURGE_PROGRESS, { peer, signal: this.#shutdown.signal });
  }

  /**
   * Refuses to enable encryption while a member does not support it, because that member could no
   * longer apply the log.
   */
  #requireAbleMembers(): void {
    const { consensus, encryption, store } = this.#components;
    const { level, members } = consensus.levels();
    if (encryption.inForce !== undefined || level >= ENCRYPTION_LEVEL) return;
    const unable = readMembers(store).filter(
      ({ peer }) => (members.get(peer)?.max ?? 0) < ENCRYPTION_LEVEL,
    );
    const names = unable.map(({ node, peer }) => {
      const product = members.get(peer)?.product;
      return product === undefined ? `${node} does not answer` : `${node} runs ${product}`;
    });
    throw new SkeinError(
      'config-invalid',
      `encryption can begin once the cluster is at feature level ${ENCRYPTION_LEVEL}, which it reaches by itself when every node has been up for a while with a version that understands it${names.length > 0 ? ` (not yet: ${names.join(', ')})` : ''}`,
    );
  }

  /** Enables encryption as the leader of a cluster created by a version without it. */
  async #takeOver(attempt: number): Promise<void> {
    const { encryption, clock, random, log } = this.#components;
    if (!this.#leading || encryption.inForce !== undefined) return;
    try {
      await this.change({ action: 'enable' });
    } catch (error) {
      if (!this.#leading) return;
      const level = attempt === 0 ? 'info' : 'debug';
      log[level]({ reason: messageOf(error) }, 'secrets are not encrypted yet');
      const delayMs = backoffMs(attempt, TAKE_OVER_RETRY, random);
      this.#retry = clock.after(delayMs, () => void this.#takeOver(attempt + 1));
    }
  }
}

function validateKinds(kinds: readonly string[]): readonly string[] {
  try {
    return checkKinds(kinds);
  } catch (cause) {
    throw new SkeinError('config-invalid', `--kinds: ${messageOf(cause)}`, { cause });
  }
}
