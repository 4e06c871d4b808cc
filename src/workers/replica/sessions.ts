/**
 * The sessions of the workers that are connected to this replica (their "home"), and the requests
 * that need a session.
 */

import { toApiError } from '../../api/status.ts';
import { sleep, withDeadline } from '../../lib/async.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { decode, encode } from '../../lib/codec.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { parseWorkerPlace } from '../../membership/joining/join-grant.ts';
import { parseReport, type Report } from '../../membership/liveness/protocol.ts';
import { memberOfPeer, readMembers } from '../../membership/members.ts';
import type { WorkerRecord } from '../../membership/worker-records.ts';
import { putWorker } from '../../membership/workers.ts';
import type { MeshStream, PeerId } from '../../mesh/types.ts';
import type { Key, Store } from '../../store/types.ts';
import {
  type Attendance,
  type Call,
  type CallAnswer,
  HELD_MAX,
  type Hello,
  type ReplicaFrame,
  SERVING_SCOPES,
  type ServingScope,
  type WorkerFrame,
} from '../protocol.ts';
import { type CallComponents, makeCall } from './calls.ts';
import type { Feed } from './feed.ts';
import { Feeds, type FeedsComponents } from './feeds.ts';

export type SessionsComponents = FeedsComponents &
  Pick<CallComponents, 'client'> & {
    readonly store: Store;
    readonly clusterId: string;
    readonly clock: Clock;
    readonly log: Logger;
    /** True while this replica follows the cluster's state: it has a leader and a working disk. */
    readonly isCurrent: () => boolean;
    /** True from WORKER_SERVING_LEVEL on. */
    readonly mayWorkersServe: () => boolean;
    /** False if NodeRestriction is disabled: a node could then make a pod that uses any Secret. */
    readonly restrictsNodes: boolean;
    readonly workerOf: (peer: PeerId) => WorkerRecord | undefined;
    readonly onAttendance: (attendance: Attendance) => void;
  };

type Session = {
  readonly node: string;
  readonly stream: MeshStream;
  /** Undefined if the worker offers nothing, or is not trusted. */
  readonly scope: ServingScope | undefined;
  report: Report;
  /** Undefined until the worker has listed the objects that it already holds. */
  feed: Feed | undefined;
};

const HELLO_DEADLINE_MS = 10_000;
const BARRIER_DEADLINE_MS = 4000;
/**
 * After `checksMax` consecutive checks at which this replica is not current, all sessions are ended,
 * because another replica may be.
 */
const LEADERLESS = { checkMs: 2000, checksMax: 2 };
/**
 * The least time between two reports of one worker. Each report is forwarded to the leader, and may
 * cause a write.
 */
const REPORT_GAP_MS = 500;
const KEY_LENGTH_MAX = 1024;

export class Sessions {
  readonly feeds: Feeds;
  readonly #components: SessionsComponents;
  readonly #sessions = new Map<PeerId, Session>();
  #leaderCheck: Timer | undefined;

  constructor(components: SessionsComponents) {
    this.#components = components;
    this.feeds = new Feeds(components);
  }

  /** Serves one session to its end. Never rejects. */
  async serve(stream: MeshStream): Promise<void> {
    const frames = stream.frames[Symbol.asyncIterator]();
    const next = async () => {
      const { done, value } = await frames.next();
      return done ? undefined : ((decode(value) ?? {}) as WorkerFrame);
    };
    let session: Session | undefined;
    try {
      session = await this.#open(stream, next);
      if (session !== undefined) await this.#follow(session, next);
      await stream.closeWrite();
    } catch (error) {
      const facts = { worker: session?.node ?? stream.peer, reason: messageOf(error) };
      this.#components.log.debug(facts, 'the session of a worker ended');
      stream.abort();
    }
    if (session !== undefined) this.#end(session, 0);
  }

  /** All workers that have a session here, with their reports. */
  attendance(): Attendance[] {
    return [...this.#sessions].map(([peer, { report }]) => ({ peer, report }));
  }

  /** Ends the session of `peer`, which has been silent for `silentMs`. */
  drop(peer: PeerId, silentMs = 0): void {
    const session = this.#sessions.get(peer);
    if (session !== undefined) this.#end(session, silentMs);
    session?.stream.abort();
  }

  /** Serves WORKER_CALL. */
  async call(call: Call, from: PeerId): Promise<CallAnswer> {
    const { node, feed } = this.established(from);
    // Bring the worker's view up to date first, because the call is authorized against it.
    feed.flush();
    const outcome = await makeCall(
      this.#components,
      { node, owns: (key) => feed.owns(key), isServing: feed.isServing },
      call,
    ).then(
      (result) => ({ text: JSON.stringify(result ?? null) }),
      (error: unknown) => ({ status: toApiError(error).status }),
    );
    return { ...outcome, batch: feed.flush() };
  }

  /** Serves WORKER_SYNC. */
  async sync(from: PeerId, signal: AbortSignal): Promise<number> {
    const { feed } = this.established(from);
    await this.#components.store.readBarrier({ signal });
    return feed.flush();
  }

  /** Throws stream-closed unless `peer` has a session here. */
  established(peer: PeerId): { readonly node: string; readonly feed: Feed } {
    const { node = '', feed } = this.#sessions.get(peer) ?? {};
    if (feed !== undefined) return { node, feed };
    throw new SkeinError('stream-closed', 'this replica has no session with the worker', {
      retryable: true,
    });
  }

  stop(): void {
    for (const peer of [...this.#sessions.keys()]) this.drop(peer);
    this.#leaderCheck?.cancel();
    this.feeds.close();
  }

  /** Answers the hello message. Undefined if the worker is refused. */
  async #open(
    stream: MeshStream,
    next: () => Promise<WorkerFrame | undefined>,
  ): Promise<Session | undefined> {
    const { clock, onAttendance } = this.#components;
    const { peer } = stream;
    const what = "a worker's hello message";
    const hello = await withDeadline(next, { deadlineMs: HELLO_DEADLINE_MS, clock, what });
    const report = hello?.kind === 'hello' ? parseReport(hello.report) : undefined;
    if (hello?.kind !== 'hello' || report === undefined) throw malformed('hello');
    const verdict = await this.#admit(peer, hello).catch(
      (error: unknown): ReplicaFrame => ({ kind: 'unavailable', why: messageOf(error) }),
    );
    await stream.send(encode(verdict));
    const { node, trusted } = this.#components.workerOf(peer) ?? {};
    if (verdict.kind !== 'accepted' || node === undefined) return undefined;
    const scope = trusted ? SERVING_SCOPES.find((one) => one === hello.record.serves) : undefined;
    const session: Session = { node, stream, scope, report, feed: undefined };
    const earlier = this.#sessions.get(peer);
    this.#sessions.set(peer, session);
    earlier?.stream.abort();
    onAttendance({ peer, report });
    this.#watchLeader(0);
    return session;
  }

  /**
   * Decides the answer to a hello message. A read barrier comes first, so that the worker's copy
   * never goes back in time when the worker moves here from a replica that is further ahead.
   */
  async #admit(peer: PeerId, hello: Hello): Promise<ReplicaFrame> {
    const { store, clusterId, isCurrent, workerOf, restrictsNodes } = this.#components;
    if (!isCurrent())
      return { kind: 'unavailable', why: 'it knows no leader, or its state is outdated' };
    await store.readBarrier({ deadlineMs: BARRIER_DEADLINE_MS });
    const known = workerOf(peer);
    if (known === undefined) return { kind: memberOfPeer(store, peer) ? 'promoted' : 'removed' };
    if ((hello.clusterId ?? clusterId) !== clusterId) {
      return { kind: 'recovered', clusterId, members: readMembers(store) };
    }
    const { node, trusted } = known;
    if (!trusted && !restrictsNodes) {
      const why = 'untrusted workers need NodeRestriction; see its --disable-admission-plugins';
      return { kind: 'unavailable', why };
    }
    const place = parseWorkerPlace(hello.record);
    const link = hello.record.metered === true && ({ metered: true } as const);
    const record = { ...place, peer, node, trusted, ...link };
    const { kind } = await putWorker(store, record, { mustExist: true });
    if (kind === 'written' || kind === 'unchanged') return { kind: 'accepted' };
    return { kind: 'unavailable', why: "the worker's record has just changed" };
  }

  async #follow(session: Session, next: () => Promise<WorkerFrame | undefined>): Promise<void> {
    const { node, stream } = session;
    const held = await readHeld(next);
    await this.feeds.whenIndexed();
    // Wait for the serving view. A first batch without it would delete the routes that the worker
    // is serving.
    const serving = await this.#servingViewOf(session);
    if (this.#sessions.get(stream.peer) !== session) return;
    session.feed = this.feeds.open({
      node,
      held,
      send: (frame) => stream.send(encode(frame)),
      onFailure: (error) => {
        if (!stream.closed.aborted)
          this.#components.log.error({ worker: node, error }, 'a feed failed');
        stream.abort();
      },
    });
    if (serving !== undefined) session.feed.addServing(serving);
    for (let frame = await next(); frame !== undefined; frame = await next()) {
      const report = frame.kind === 'report' ? parseReport(frame.report) : undefined;
      if (report === undefined) throw malformed('report');
      if (this.#sessions.get(stream.peer) !== session) return;
      session.report = report;
      this.#components.onAttendance({ peer: stream.peer, report });
      await sleep(REPORT_GAP_MS, this.#components.clock, stream.closed);
    }
  }

  #servingViewOf({ scope }: Session) {
    return scope && this.#components.mayWorkersServe() ? this.feeds.servingView(scope) : undefined;
  }

  /** Adds the serving view to sessions that began before the feature level allowed it. */
  #maybeAddServing(): void {
    for (const session of this.#sessions.values()) {
      const { feed } = session;
      if (feed?.isServing !== false) continue;
      void this.#servingViewOf(session)?.then((view) => feed.addServing(view));
    }
  }

  #end(session: Session, silentMs: number): void {
    const { node, feed, stream } = session;
    if (feed !== undefined) this.feeds.end(node, feed);
    if (this.#sessions.get(stream.peer) !== session) return;
    this.#sessions.delete(stream.peer);
    this.#components.onAttendance({ peer: stream.peer, silentMs });
  }

  /** Checks periodically that this replica is current, for as long as there are sessions. */
  #watchLeader(failedChecks: number): void {
    const { clock, isCurrent } = this.#components;
    this.#leaderCheck ??= clock.after(LEADERLESS.checkMs, () => {
      this.#leaderCheck = undefined;
      const failed = isCurrent() ? 0 : failedChecks + 1;
      if (failed >= LEADERLESS.checksMax) {
        for (const peer of [...this.#sessions.keys()]) this.drop(peer);
      }
      this.#maybeAddServing();
      if (this.#sessions.size > 0) this.#watchLeader(failed);
    });
  }
}

async function readHeld(next: () => Promise<WorkerFrame | undefined>): Promise<Map<Key, number>> {
  const held = new Map<Key, number>();
  for (;;) {
    const frame = await next();
    if (frame?.kind !== 'held' || !Array.isArray(frame.held)) throw malformed('held');
    for (const [key, checksum] of frame.held) {
      const isValid = typeof key === 'string' && key.length <= KEY_LENGTH_MAX;
      if (!isValid || typeof checksum !== 'number' || held.size >= HELD_MAX)
        throw malformed('held');
      held.set(key, checksum);
    }
    if (frame.last) return held;
  }
}

const malformed = (kind: WorkerFrame['kind']): SkeinError =>
  new SkeinError('data-damaged', `expected a valid frame of the kind "${kind}"`);
