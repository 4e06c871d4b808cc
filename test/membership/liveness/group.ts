/**
 * Members with the real liveness on virtual time. The mesh is a model: requests take 10 ms each way,
 * and a link that drops packets closes after 1.75 s, as `test/mesh/link-watch.test.ts` shows.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import type { NodeHeartbeat, ReportedReadiness } from '../../../agents/cluster/index.ts';
import type { LeadershipEvent } from '../../../src/consensus/types.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { Liveness, type LivenessComponents } from '../../../src/membership/liveness/liveness.ts';
import { putMember } from '../../../src/membership/members.ts';
import type { PeerEvent, RequestHandler } from '../../../src/mesh/types.ts';
import { inboxOn } from '../../support/inbox.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const DELAY_MS = 10;
const LINK_SILENCE_MS = 1750;

/** One process. Its node name is its peer id. */
export type TestNode = {
  liveness: Liveness;
  readiness: ReportedReadiness | 'starting' | undefined;
  /** The feature level that it has applied, and the leader that it knows. */
  level: number;
  leader: string | undefined;
  /** While true, its main thread answers nothing. */
  frozen: boolean;
  isWithheld?: boolean;
  readonly handlers: Map<string, RequestHandler>;
  readonly peerListeners: Set<(event: PeerEvent) => void>;
  tellLeadership: (event: LeadershipEvent) => void;
};

export class Group {
  readonly clock = new VirtualClock();
  readonly store = createLocalStore({ clock: this.clock });
  /** The methods of all requests, and the senders of all heartbeats. */
  readonly requests: string[] = [];
  readonly heartbeats: string[] = [];
  readonly #nodes = new Map<string, TestNode>();
  /** Directions that drop packets, and directions without a link, as `from>to`. */
  readonly #dropping = new Set<string>();
  readonly #closed = new Set<string>();
  readonly #level: number;
  #leader: string | undefined;

  private constructor(level: number) {
    this.#level = level;
  }

  /** Starts the members with one letter each; `a` leads, and has had time to ask all. */
  static async of(names: string, level = 4): Promise<Group> {
    const group = new Group(level);
    for (const name of names) {
      await group.add(name);
      group.start(name);
    }
    group.elect('a');
    await group.pass(1100);
    return group;
  }

  async add(name: string): Promise<void> {
    await putMember(this.store, { peer: name, node: name, addresses: [], api: '' });
  }

  node(name: string): TestNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`${name} does not run`);
    return node;
  }

  /** The leader's verdict. */
  presence(name: string) {
    return this.node(this.#leader ?? '').liveness.presenceOf(name);
  }

  start(name: string, readiness?: TestNode['readiness']): void {
    const parts = { handlers: new Map(), peerListeners: new Set(), frozen: false };
    const node = { ...parts, readiness, level: this.#level, leader: this.#leader } as TestNode;
    this.#nodes.set(name, node);
    node.liveness = new Liveness(this.#components(name, node), name);
    for (const other of this.#others(name)) this.#emit(other, { kind: 'connected', peer: name });
  }

  /** The process ends, and its kernel closes its connections. */
  kill(name: string): void {
    const { liveness } = this.node(name);
    this.#nodes.delete(name);
    liveness.stop();
    for (const other of this.#others(name)) this.#emit(other, { kind: 'disconnected', peer: name });
  }

  /** Drops the packets from each of `from` to each of `to`. */
  drop(from: string, to: string): void {
    for (const a of from) {
      for (const b of to) {
        this.#dropping.add(`${a}>${b}`);
        this.clock.after(LINK_SILENCE_MS, () => {
          if (!this.#dropping.has(`${a}>${b}`) || this.#closed.has(`${a}>${b}`)) return;
          this.#closed.add(`${a}>${b}`).add(`${b}>${a}`);
          this.#emit(a, { kind: 'disconnected', peer: b, silentMs: LINK_SILENCE_MS });
          this.#emit(b, { kind: 'disconnected', peer: a, silentMs: LINK_SILENCE_MS });
        });
      }
    }
  }

  /** Drops the packets between `left` and `right` in both directions. */
  cut(left: string, right: string): void {
    this.drop(left, right);
    this.drop(right, left);
  }

  heal(): void {
    const closed = [...this.#closed];
    this.#dropping.clear();
    this.#closed.clear();
    for (const direction of closed) {
      const [self = '', peer = ''] = direction.split('>');
      this.#emit(self, { kind: 'connected', peer });
    }
  }

  elect(name: string): void {
    this.#nodes.get(this.#leader ?? '')?.tellLeadership({ kind: 'lost' } as LeadershipEvent);
    this.#leader = name;
    for (const node of this.#nodes.values()) node.leader = name;
    this.node(name).tellLeadership({ kind: 'gained' } as LeadershipEvent);
  }

  /** Lets time pass; returns each verdict that the leader had on `name` meanwhile, with its time. */
  async pass(ms: number, name = 'a'): Promise<[kind: string | undefined, afterMs: number][]> {
    const seen: [string | undefined, number][] = [];
    for (let passedMs = 0; ; passedMs += DELAY_MS) {
      await nextTurn();
      const kind = this.presence(name)?.kind;
      if (seen.length === 0 || seen.at(-1)?.[0] !== kind) seen.push([kind, passedMs]);
      if (passedMs >= ms) return seen;
      this.clock.advance(DELAY_MS);
    }
  }

  request(from: string, to: string, method: string, body: unknown, deadlineMs: number) {
    this.requests.push(method);
    return new Promise<unknown>((resolve, reject) => {
      const fail = () => reject(new SkeinError('peer-unreachable', `no answer of ${to}`));
      const carry = (a: string, b: string, arrive: () => void) => {
        if (this.#nodes.has(a) && !this.#dropping.has(`${a}>${b}`))
          this.clock.after(DELAY_MS, arrive);
      };
      this.clock.after(deadlineMs, fail);
      carry(from, to, () => {
        const node = this.#nodes.get(to);
        if (node === undefined || node.frozen || this.#closed.has(`${from}>${to}`)) return;
        node.handlers
          .get(method)?.(body, from, new AbortController().signal)
          .then(
            (answer) => carry(to, from, () => resolve(answer)),
            (error) => carry(to, from, () => reject(error)),
          );
      });
    });
  }

  #others(name: string): string[] {
    return [...this.#nodes.keys()].filter((other) => other !== name);
  }

  #emit(name: string, event: PeerEvent): void {
    for (const listener of this.#nodes.get(name)?.peerListeners ?? []) listener(event);
  }

  #components(self: string, node: TestNode): LivenessComponents {
    const tell = (heartbeat: NodeHeartbeat) => this.heartbeats.push(heartbeat.node);
    return {
      clock: this.clock,
      store: this.store,
      readiness: () => node.readiness,
      isWithheld: () => node.isWithheld === true,
      votersFreeSpace: { beat: () => Uint8Array.of(1), recordBeat() {}, tellPeers() {} },
      actors: { resolve: () => ({ tell }) as never },
      consensus: {
        status: () => ({ leader: node.leader }) as never,
        levels: () => ({ level: node.level, members: new Map() }),
        onLeadership: (listener) => {
          node.tellLeadership = listener;
          return () => {};
        },
      },
      inbox: inboxOn({ serve: (method, handler) => void node.handlers.set(method, handler) }),
      mesh: {
        self,
        peers: () =>
          this.#others(self).map((peer) => {
            return { peer, connected: !this.#closed.has(`${self}>${peer}`), addresses: [] };
          }),
        onPeer: (listener) => {
          node.peerListeners.add(listener);
          return () => void node.peerListeners.delete(listener);
        },
        request: (peer, method, body, { deadlineMs }) =>
          this.request(self, peer, method, body, deadlineMs),
        publish() {},
        subscribe: () => () => {},
      },
    };
  }
}
