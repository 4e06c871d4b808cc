/**
 * Runs `Presences` for one term of leadership. It reads from each replica which workers have a
 * session there (its "attendance"), and asks the other workers directly.
 */

import type { NodeLiveness, Presence } from '../../../agents/cluster/index.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { decode } from '../../lib/codec.ts';
import { LIVENESS_REPORT, parseReport } from '../../membership/liveness/protocol.ts';
import { readMembers } from '../../membership/members.ts';
import { followWorkers } from '../../membership/worker-records.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { ATTENDANCE_PROTOCOL, type Attendance } from '../protocol.ts';
import { Presences } from './presences.ts';

export type WorkerWatchComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'peers' | 'onPeer' | 'openStream' | 'request'>;
  readonly store: StoreReader;
  readonly clock: Clock;
  /** The liveness of the replicas. The sessions at a lost replica do not count. */
  readonly replicas: NodeLiveness;
  /** Follows the sessions of this replica; see Gateway. */
  readonly followOwn: (listener: (attendance: readonly Attendance[]) => void) => () => void;
  /** Called when a presence may have changed. */
  readonly onChange: () => void;
};

/**
 * A dead host's link closes after up to 3.25 s of silence. With this deadline added, the host is
 * noticed within 5 s.
 */
const ASK_DEADLINE_MS = 1500;
const OPEN_DEADLINE_MS = 3000;
const REOPEN_MS = 1000;
/**
 * Changes are batched for this long, since each notification makes the node-lifecycle controller
 * check all nodes.
 */
const STEP_MS = 50;
/** The least pause between two notifications is this time multiplied by the number of workers. */
const REST_PER_WORKER_MS = 0.25;

/** Watches from its creation until `stop`. Sends nothing while the cluster has no workers. */
export class WorkerWatch {
  readonly #components: WorkerWatchComponents;
  readonly #presences = new Presences();
  /** The names of the workers by their peer ids, and the other way round. */
  readonly #workers = new Map<PeerId, string>();
  readonly #peers = new Map<string, PeerId>();
  /** The replicas whose attendance is being read. */
  readonly #reading = new Map<PeerId, AbortController>();
  readonly #unfollow: readonly (() => void)[];
  #step: { readonly timer: Timer; readonly dueMs: number } | undefined;
  #reopen: Timer | undefined;
  #isChanged = false;
  #restUntilMs = 0;
  #isStopped = false;

  constructor(components: WorkerWatchComponents) {
    const { mesh, store, clock, replicas, followOwn } = components;
    this.#components = components;
    this.#unfollow = [
      followOwn((attendance) => this.#record(mesh.self, attendance)),
      followWorkers(store, (peer, record) => {
        if (record === undefined) {
          this.#peers.delete(this.#workers.get(peer) ?? '');
          this.#workers.delete(peer);
          this.#presences.remove(peer);
        } else {
          this.#workers.set(peer, record.node);
          this.#peers.set(record.node, peer);
          this.#presences.add(peer, clock.monotonicMs());
        }
        this.#changed();
        if (this.#workers.size <= 1) this.#readReplicas();
      }),
      mesh.onPeer(() => this.#readReplicas()),
      replicas.onChange(() => this.#readReplicas()),
    ];
  }

  /** Undefined for a node that is no worker. */
  presenceOf(node: string): Presence | undefined {
    const peer = this.#peers.get(node);
    return peer === undefined ? undefined : this.#presences.presenceOf(peer);
  }

  stop(): void {
    this.#isStopped = true;
    for (const unfollow of this.#unfollow) unfollow();
    for (const reading of this.#reading.values()) reading.abort();
    this.#step?.timer.cancel();
    this.#reopen?.cancel();
  }

  /** Reads the attendance of exactly the replicas that are connected and not lost. */
  #readReplicas(): void {
    const { mesh, store, replicas } = this.#components;
    if (this.#isStopped || (this.#workers.size === 0 && this.#reading.size === 0)) return;
    const connected = new Set(mesh.peers().flatMap((one) => (one.connected ? one.peer : [])));
    const wanted = (this.#workers.size === 0 ? [] : readMembers(store))
      .filter(({ peer, node }) => connected.has(peer) && replicas.presenceOf(node)?.kind !== 'lost')
      .map(({ peer }) => peer);
    for (const [peer, reading] of this.#reading) if (!wanted.includes(peer)) reading.abort();
    for (const peer of wanted) if (!this.#reading.has(peer)) void this.#read(peer);
  }

  async #read(replica: PeerId): Promise<void> {
    const { mesh, clock } = this.#components;
    const reading = new AbortController();
    const { signal } = reading;
    this.#reading.set(replica, reading);
    try {
      const options = { deadlineMs: OPEN_DEADLINE_MS, signal };
      const stream = await mesh.openStream(replica, ATTENDANCE_PROTOCOL, options);
      signal.addEventListener('abort', () => stream.abort());
      if (signal.aborted) stream.abort();
      for await (const frame of stream.frames) this.#record(replica, decode(frame) as Attendance[]);
    } catch {
      // The replica is starting, stopping or out of reach. In all three cases its sessions are
      // forgotten below, and the stream is reopened later.
    }
    reading.abort();
    this.#reading.delete(replica);
    if (this.#isStopped) return;
    this.#presences.homeLost(replica, clock.monotonicMs());
    this.#changed();
    this.#reopen ??= clock.after(REOPEN_MS, () => {
      this.#reopen = undefined;
      this.#readReplicas();
    });
  }

  #record(home: PeerId, attendance: readonly Attendance[]): void {
    const nowMs = this.#components.clock.monotonicMs();
    for (const one of attendance) {
      if ('report' in one) this.#presences.attached(one.peer, home, one.report);
      else this.#presences.detached(one.peer, home, one.silentMs, nowMs);
    }
    if (attendance.length > 0) this.#changed();
  }

  async #ask(worker: PeerId): Promise<void> {
    const { mesh, clock } = this.#components;
    const request = { peer: worker, deadlineMs: ASK_DEADLINE_MS };
    const answer = await askPeer(mesh, LIVENESS_REPORT, request).catch(() => undefined);
    this.#presences.answered(worker, parseReport(answer), clock.monotonicMs());
    this.#changed();
  }

  #changed(): void {
    this.#isChanged = true;
    this.#stepAt(Math.max(this.#components.clock.monotonicMs() + STEP_MS, this.#restUntilMs));
  }

  #stepAt(dueMs: number): void {
    const { clock, onChange } = this.#components;
    if (this.#isStopped || dueMs >= (this.#step?.dueMs ?? Infinity)) return;
    this.#step?.timer.cancel();
    const timer = clock.after(Math.max(1, Math.ceil(dueMs - clock.monotonicMs())), () => {
      this.#step = undefined;
      const { ask, nextMs } = this.#presences.step(clock.monotonicMs());
      for (const worker of ask) void this.#ask(worker);
      this.#stepAt(nextMs);
      if (!this.#isChanged) return;
      this.#isChanged = false;
      this.#restUntilMs = clock.monotonicMs() + this.#workers.size * REST_PER_WORKER_MS;
      onChange();
    });
    this.#step = { timer, dueMs };
  }
}
