/** The journal of a node, which it shares with the others over the mesh. */

import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage, UNCHECKED } from '../../actors/messages/message.ts';
import type { JournalEntry } from '../../contracts/diagnostics.ts';
import { DETAILS_MAX, type Journal, type JournalFilter } from '../../contracts/journal.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import type { Infer } from '../../lib/schema.ts';
import type { Mesh, PeerEvent, PeerId } from '../../mesh/types.ts';
import { ENTRIES_MAX, JournalRing, TOPICS, type Topic } from './ring.ts';

type Components = {
  readonly mesh: Pick<Mesh, 'request' | 'peers' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly clock: Clock;
  readonly random: Random;
};

const BATCH_MS = 200;
/**
 * A catch-up fetches entries from this long before the gap began. A link fails some time before the
 * failure is noticed, and the members' clocks differ.
 */
const OVERLAP_MS = 60_000;
/** Together with DETAILS_MAX, these two limits let a whole topic fit into one frame of the mesh. */
const TEXT_CHARS_MAX = 400;
const DETAIL_CHARS_MAX = 160;

const ENTRIES = v.array(
  v.object({
    id: v.string(),
    time: v.string(),
    /** A later release may have more topics. The ring ignores their entries. */
    topic: v.custom<Topic>((topic) => typeof topic === 'string'),
    subject: v.object({
      apiVersion: v.string(),
      kind: v.string(),
      namespace: v.optional(v.string()),
      name: v.string(),
      uid: v.optional(v.string()),
    }),
    text: v.string(),
    details: v.optional(v.array(v.string())),
  }),
);

/** Carries the sender's new entries of one topic. */
export const APPEND_ENTRIES = declareMessage({
  method: 'journal.append',
  senders: ['replica'],
  body: ENTRIES,
  answer: UNCHECKED,
  deadlineMs: 2000,
  bytesMax: 16 * 1024 * 1024,
});

/** Returns the entries of a topic from the time `since` on, which is ISO 8601 or empty. */
export const FETCH_ENTRIES = declareMessage({
  method: 'journal.fetch',
  senders: ['replica'],
  body: v.object({ topic: ENTRIES.item.entries.topic, since: v.string() }),
  answer: ENTRIES,
  deadlineMs: 2000,
});

/** Sends its own entries to all peers, and fetches what it missed from a peer that connects. */
export class SharedJournal implements Journal {
  readonly #components: Components;
  readonly #ring = new JournalRing();
  readonly #unsent = new Map<Topic, JournalEntry[]>();
  readonly #lostAtMs = new Map<PeerId, number>();
  /** Peers that wait for their turn in `#catchUp`. */
  readonly #toAsk = new Set<PeerId>();
  readonly #stopped = new AbortController();
  readonly #forgetPeers: () => void;
  readonly #idPrefix: string;
  readonly #startedMs: number;
  #count = 0;
  #timer: Timer | undefined;
  #isCatchingUp = false;
  /** True once a peer has sent entries from before this node's start. */
  #hasPast = false;

  constructor(components: Components) {
    const { mesh, inbox, clock, random } = components;
    this.#components = components;
    this.#startedMs = clock.nowMs();
    this.#idPrefix = Math.floor(random.float() * 2 ** 48).toString(36);
    inbox.serve(APPEND_ENTRIES, (entries) => this.#accept(entries));
    inbox.serve(FETCH_ENTRIES, ({ topic, since }) => this.#ring.since(topic, since));
    this.#forgetPeers = mesh.onPeer((event) => this.#onPeer(event));
    for (const peer of this.#connected()) this.#onPeer({ kind: 'connected', peer });
  }

  record({ topic, subject, text, details = [] }: Omit<JournalEntry, 'id' | 'time'>): void {
    const { clock } = this.#components;
    const lines = details.slice(0, DETAILS_MAX).map((line) => cut(line, DETAIL_CHARS_MAX));
    const entry: JournalEntry = {
      id: `${this.#idPrefix}-${++this.#count}`,
      time: new Date(clock.nowMs()).toISOString(),
      topic,
      subject,
      text: cut(text, TEXT_CHARS_MAX),
      ...(lines.length === 0 ? {} : { details: lines }),
    };
    this.#ring.add(entry);
    const unsent = this.#unsent.get(topic) ?? [];
    this.#unsent.set(topic, unsent);
    if (unsent.push(entry) > ENTRIES_MAX[topic]) unsent.shift();
    this.#timer ??= clock.after(BATCH_MS, () => this.#send());
  }

  read(filter: JournalFilter): readonly JournalEntry[] {
    return this.#ring.read(filter);
  }

  /** Sends the last batch, without waiting for it. */
  stop(): void {
    this.#timer?.cancel();
    this.#send();
    this.#forgetPeers();
    this.#stopped.abort();
  }

  #connected(): PeerId[] {
    return this.#components.mesh.peers().flatMap(({ peer, connected }) => (connected ? peer : []));
  }

  #send(): void {
    const { mesh } = this.#components;
    this.#timer = undefined;
    for (const peer of this.#connected()) {
      for (const entries of this.#unsent.values()) {
        // Errors are ignored. A peer without a journal refuses the request, and a peer that has
        // lost its link fetches the entries later.
        askPeer(mesh, APPEND_ENTRIES, { peer, body: entries }).catch(() => {});
      }
    }
    this.#unsent.clear();
  }

  #accept(entries: Infer<typeof ENTRIES>): void {
    for (const entry of entries) this.#ring.add(entry as JournalEntry);
  }

  #onPeer({ kind, peer }: PeerEvent): void {
    if (kind === 'connected') {
      this.#toAsk.add(peer);
      if (!this.#isCatchingUp) void this.#catchUp();
    } else if (!this.#lostAtMs.has(peer)) {
      this.#lostAtMs.set(peer, this.#components.clock.nowMs());
    }
  }

  /**
   * Fetches missed entries from one peer at a time, so that only the first peer has to send the
   * whole journal.
   */
  async #catchUp(): Promise<void> {
    this.#isCatchingUp = true;
    for (const peer of this.#toAsk) {
      this.#toAsk.delete(peer);
      // A peer that has no journal, or has not started it yet, has nothing to give.
      await this.#fetch(peer).catch(() => {});
    }
    this.#isCatchingUp = false;
  }

  async #fetch(peer: PeerId): Promise<void> {
    const missedFromMs = this.#lostAtMs.get(peer) ?? this.#startedMs;
    const since = this.#hasPast ? new Date(missedFromMs - OVERLAP_MS).toISOString() : '';
    const to = { peer, signal: this.#stopped.signal };
    let hasPast = false;
    for (const topic of TOPICS) {
      const body = { topic, since };
      const entries = await askPeer(this.#components.mesh, FETCH_ENTRIES, { ...to, body });
      this.#accept(entries);
      const [oldest] = entries;
      hasPast ||= oldest !== undefined && Date.parse(oldest.time) < this.#startedMs;
    }
    this.#hasPast ||= hasPast;
    this.#lostAtMs.delete(peer);
  }
}

function cut(text: string, charsMax: number): string {
  const line = text.slice(0, charsMax).replace(/\p{Cc}+/gu, ' ');
  return text.length > charsMax ? `${line.slice(0, -1)}…` : line;
}
