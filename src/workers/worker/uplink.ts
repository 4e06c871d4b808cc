/**
 * A worker's connection to the cluster: keeps a session with one replica, its home, and moves to the
 * next when that ends. Requests and read barriers go to the home.
 */

import type * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, type Message, type Sending } from '../../actors/messages/message.ts';
import { abortableWait, sleep, withDeadline } from '../../lib/async.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Infer } from '../../lib/schema.ts';
import { LIVENESS_REPORT, type Report } from '../../membership/liveness/protocol.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import {
  type OwnRecord,
  SESSION_PROTOCOL,
  type Successor,
  WORKER_PING,
  WORKER_SYNC,
} from '../protocol.ts';
import type { FedCopy } from './copy.ts';
import { Session } from './session.ts';

export type UplinkComponents = {
  readonly mesh: Pick<Mesh, 'openStream' | 'peers' | 'request'>;
  readonly inbox: Inbox;
  readonly copy: FedCopy;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** The replicas, in the order in which they are tried. */
  readonly homes: () => readonly PeerId[];
  /** True if the present link with `replica` passes through this node's NAT router. Default: never. */
  readonly isBehindNat?: (replica: PeerId) => boolean;
  readonly clusterId: string;
  readonly record: OwnRecord;
  /** Call `reportChanged` when its result may have changed. */
  readonly report: () => Report;
  /**
   * Called when replica `by` reports that this worker was promoted. If the callback rejects, the
   * next replica is asked.
   */
  readonly onPromoted: (by: PeerId) => Promise<void>;
  /**
   * Called when a replica reports that the cluster was recovered under a new id; no session is
   * opened under the old id. If the callback rejects, the next replica is asked.
   */
  readonly onRecovered: (successor: Successor) => Promise<void>;
  readonly onRemoved: () => void;
};

const OPEN_DEADLINE_MS = 5000;
/** How long a request waits for a session; as long as a replica waits for a leader. */
const SESSION_WAIT_MS = 4000;
/**
 * The delay before the next replica is tried. It grows with each failed round through all replicas.
 */
const BACKOFF = { initialMs: 100, maxMs: 5000, factor: 3, jitter: 0.8 };

/** Runs from its creation until `stop`. */
export class Uplink {
  readonly #components: UplinkComponents;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** The current session, set once its first batch has been applied. */
  #session: Session | undefined;
  #whenCurrent = Promise.withResolvers<Session>();
  #pause = new AbortController();
  #problem = 'no replica has answered yet';
  /** The newest report that the home was sent, as JSON. */
  #reported = '';
  /** The replica that is tried next, out of turn. */
  #wanted: PeerId | undefined;
  readonly #homeListeners = new Set<() => void>();
  readonly #lossListeners = new Set<() => void>();
  #isPinging = false;
  /** The last session that was ended because its home did not answer over a working link. */
  #unanswered: Session | undefined;
  /**
   * `#barrier` is the read barrier in progress. Callers that arrive meanwhile share `#nextBarrier`,
   * which starts after it.
   */
  #barrier: Promise<unknown> = Promise.resolve();
  #nextBarrier: Promise<void> | undefined;

  constructor(components: UplinkComponents) {
    this.#components = components;
    // The leader asks a worker directly only if it knows of no session, so check that the home
    // still works.
    components.inbox.serve(LIVENESS_REPORT, () => {
      this.#doubtHome();
      return this.#stopping.signal.aborted ? null : components.report();
    });
    this.#running = this.#run();
  }

  /** The replica whose changes the copy follows now. */
  get home(): PeerId | undefined {
    return this.#session?.home;
  }

  /** Why there is no home; undefined while there is one. */
  get problem(): string | undefined {
    return this.#session === undefined ? this.#problem : undefined;
  }

  /** Calls `listener` whenever there is a new home. Returns the function that stops it. */
  onHome(listener: () => void): () => void {
    this.#homeListeners.add(listener);
    return () => void this.#homeListeners.delete(listener);
  }

  /** Calls `listener` whenever a session has ended. Returns the function that stops it. */
  onLoss(listener: () => void): () => void {
    this.#lossListeners.add(listener);
    return () => void this.#lossListeners.delete(listener);
  }

  /** Ends the session, and tries `replica` first for the next. */
  moveTo(replica: PeerId): void {
    this.#wanted = replica;
    this.#session?.close();
  }

  /** Sends the report to the home, unless the home already has this report. */
  reportChanged(): void {
    const report = this.#components.report();
    const text = JSON.stringify(report);
    if (this.#session === undefined || text === this.#reported) return;
    this.#reported = text;
    // A failed send needs no handling: the broken stream also ends `Session.follow`.
    this.#session.send({ kind: 'report', report }).catch(() => {});
  }

  /** Sends a request to the home. Rejects with no-leader if there is none within a few seconds. */
  async request<B extends v.GenericSchema, A extends v.GenericSchema>(
    message: Message<B, A>,
    sending: Sending<B>,
  ): Promise<Infer<A>> {
    return (await this.exchange(message, sending)).answer;
  }

  /** As `request`, but also returns the session to which a batch number in the answer refers. */
  async exchange<B extends v.GenericSchema, A extends v.GenericSchema>(
    message: Message<B, A>,
    sending: Sending<B>,
  ): Promise<{ readonly answer: Infer<A>; readonly session: Pick<Session, 'applied'> }> {
    const session = this.#session ?? (await this.#awaitSession(sending.signal));
    try {
      const answer = await askPeer(this.#components.mesh, message, {
        ...sending,
        peer: session.home,
      });
      return { answer, session };
    } catch (error) {
      if (hasCode(error, 'deadline-exceeded', 'stream-closed')) this.#doubtHome();
      throw error;
    }
  }

  /** Resolves when the copy has every write that was acknowledged before the call. */
  readBarrier({ signal }: { readonly signal?: AbortSignal } = {}): Promise<void> {
    this.#nextBarrier ??= this.#barrier.then(() => {
      this.#nextBarrier = undefined;
      return this.#sync();
    });
    this.#barrier = this.#nextBarrier.catch(() => {});
    return abortableWait(this.#nextBarrier, signal);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#pause.abort();
    await this.#running;
  }

  async #sync(): Promise<void> {
    const { clock } = this.#components;
    const sync = async (signal: AbortSignal) => {
      const { answer, session } = await this.exchange(WORKER_SYNC, { signal });
      if (!(await session.applied(answer, signal))) throw this.#cutOff();
    };
    const { signal } = this.#stopping;
    await withDeadline(sync, { deadlineMs: WORKER_SYNC.deadlineMs, clock, what: 'a read', signal });
  }

  #awaitSession(signal: AbortSignal | undefined): Promise<Session> {
    const { clock } = this.#components;
    const either = AbortSignal.any([this.#stopping.signal, ...(signal ? [signal] : [])]);
    const options = { deadlineMs: SESSION_WAIT_MS, clock, what: 'the wait', signal: either };
    return withDeadline(() => this.#whenCurrent.promise, options).catch((error: unknown) => {
      throw hasCode(error, 'deadline-exceeded') ? this.#cutOff() : error;
    });
  }

  #cutOff(): SkeinError {
    const text = `this worker reaches no replica that has a leader (${this.#problem})`;
    return new SkeinError('no-leader', text, { retryable: true });
  }

  async #run(): Promise<void> {
    const { homes, isBehindNat, clock, random, log } = this.#components;
    const { signal } = this.#stopping;
    let last: PeerId | undefined;
    for (let failures = 0; !signal.aborted; failures++) {
      const order = homes();
      last = this.#wanted ?? order[(order.indexOf(last ?? '') + 1) % order.length];
      this.#wanted = undefined;
      const home = last;
      let wasBehindNat = false;
      const onCurrent = () => {
        failures = 0;
        wasBehindNat = home !== undefined && isBehindNat?.(home) === true;
      };
      try {
        if (home !== undefined) await this.#attach(home, onCurrent);
      } catch (error) {
        this.#problem = messageOf(error);
        const isLost = this.#session !== undefined && this.#wanted === undefined && !signal.aborted;
        const level = isLost ? 'warn' : 'debug';
        log[level]({ replica: last, reason: this.#problem }, 'this worker has no session');
      }
      // Behind NAT, try the same home once more. The session may have broken only because the
      // router has a new address, and trying each replica that cannot be dialled would cost
      // seconds. A home that did not answer over a working link would only fail again.
      if (wasBehindNat && this.#session !== this.#unanswered) this.#wanted ??= home;
      if (this.#session !== undefined) {
        this.#whenCurrent = Promise.withResolvers();
        this.#session = undefined;
        for (const listener of this.#lossListeners) listener();
      }
      this.#pause = new AbortController();
      if (signal.aborted) return;
      const delayMs = backoffMs(Math.floor(failures / Math.max(1, order.length)), BACKOFF, random);
      await sleep(delayMs, clock, this.#pause.signal).catch(() => {});
    }
  }

  async #attach(home: PeerId, onCurrent: () => void): Promise<void> {
    const { mesh, copy, clock, log, clusterId, record } = this.#components;
    const { onPromoted, onRecovered, onRemoved } = this.#components;
    const { signal } = this.#stopping;
    const options = { deadlineMs: OPEN_DEADLINE_MS, signal };
    const session = new Session(await mesh.openStream(home, SESSION_PROTOCOL, options));
    const close = () => session.close();
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      const report = this.#components.report();
      const verdict = await session.open({ kind: 'hello', clusterId, record, report }, clock);
      if (verdict.kind === 'promoted') return await onPromoted(home);
      if (verdict.kind === 'recovered') return await onRecovered(verdict);
      if (verdict.kind === 'removed') return onRemoved();
      if (verdict.kind === 'unavailable') {
        throw new SkeinError('no-leader', `a replica refused the session: ${verdict.why}`);
      }
      await session.follow(copy, () => {
        this.#session = session;
        this.#whenCurrent.resolve(session);
        this.#reported = JSON.stringify(report);
        this.reportChanged();
        log.info({ replica: home }, 'this worker follows a replica');
        onCurrent();
        for (const listener of this.#homeListeners) listener();
      });
    } finally {
      signal.removeEventListener('abort', close);
      close();
    }
  }

  /**
   * Pings the home, and ends the session if the ping fails. The mesh link to a home whose main
   * thread is frozen stays up, so only a request can detect the freeze.
   */
  #doubtHome(): void {
    const session = this.#session;
    this.#pause.abort();
    if (session === undefined || this.#isPinging) return;
    this.#isPinging = true;
    const { mesh } = this.#components;
    askPeer(mesh, WORKER_PING, { peer: session.home })
      .catch((error: unknown) => {
        // The mesh stops after the uplink, and `peers` throws from then on.
        const isLate = hasCode(error, 'deadline-exceeded') && !this.#stopping.signal.aborted;
        if (isLate && mesh.peers().some((one) => one.peer === session.home && one.connected)) {
          this.#unanswered = session;
        }
        session.close();
      })
      .finally(() => {
        this.#isPinging = false;
      });
  }
}
