/**
 * A replica's side of workers: admits them to the mesh, serves their sessions, and tells the leader who
 * has one. Until the first worker connects it costs one watch of the store.
 */

import type { Inbox } from '../../actors/messages/inbox.ts';
import type { Client } from '../../client/types.ts';
import { encode } from '../../lib/codec.ts';
import { SkeinError } from '../../lib/errors.ts';
import { followWorkers, type WorkerRecord } from '../../membership/worker-records.ts';
import type { OnDemandMesh } from '../../mesh/on-demand.ts';
import type { Mesh, MeshStream, PeerId } from '../../mesh/types.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import {
  ATTENDANCE_PROTOCOL,
  type Attendance,
  SESSION_PROTOCOL,
  WORKER_CALL,
  WORKER_PING,
  WORKER_SYNC,
} from '../protocol.ts';
import { Sessions, type SessionsComponents } from './sessions.ts';

export type GatewayComponents = Omit<SessionsComponents, 'client' | 'workerOf' | 'onAttendance'> & {
  readonly mesh: Pick<Mesh, 'handle'> & OnDemandMesh;
  readonly inbox: Inbox;
  /** Creates the client for workers' calls, which authorizes the reads of nodes too. */
  readonly createClient: () => Client;
};

/** Runs from its creation until `stop`. */
export class Gateway {
  readonly #components: GatewayComponents;
  readonly #workers = new Map<PeerId, WorkerRecord>();
  readonly #listeners = new Set<(attendance: readonly Attendance[]) => void>();
  readonly #unfollow: readonly (() => void)[];
  readonly #stopping = new AbortController();
  #started: Sessions | undefined;

  constructor(components: GatewayComponents) {
    const { mesh, inbox, store } = components;
    this.#components = components;
    mesh.handle(SESSION_PROTOCOL, (stream) => this.#sessions.serve(stream));
    mesh.handle(ATTENDANCE_PROTOCOL, (stream) => this.#serveAttendance(stream));
    inbox.serve(WORKER_CALL, (call, from) => this.#sessions.call(call, from));
    inbox.serve(WORKER_SYNC, (_, from, signal) => this.#sessions.sync(from, signal));
    inbox.serve(WORKER_PING, (_, from) => void this.#sessions.established(from));
    this.#unfollow = [
      mesh.onSilence((peer, silentMs) => this.#started?.drop(peer, silentMs)),
      followWorkers(store, (peer, record) => {
        if (record === undefined) this.#workers.delete(peer);
        else this.#workers.set(peer, record);
        if (record === undefined) this.#started?.drop(peer);
        mesh.admitOnDemand(peer, record && { role: 'worker', addresses: record.addresses });
      }),
    ];
  }

  /** Returns the record of a caller. Throws not-admitted if it is no worker. */
  workerOf(peer: PeerId): WorkerRecord {
    const record = this.#workers.get(peer);
    if (record !== undefined) return record;
    throw new SkeinError('not-admitted', `${peer} is no worker of this cluster`);
  }

  /** The pods that are bound to a worker. */
  podsOf(node: string): Pod[] {
    return this.#sessions.feeds.podsOf(node).map(({ object }) => object as Pod);
  }

  /** The workers that have a session here. */
  attendingWorkers(): PeerId[] {
    return this.#started?.attendance().map(({ peer }) => peer) ?? [];
  }

  /** Call when the key that signs tokens may have changed. */
  keysChanged(): void {
    this.#started?.feeds.checkTokenKey();
  }

  /** Calls `listener` with all sessions now, then with each change. Returns its stop function. */
  followAttendance(listener: (attendance: readonly Attendance[]) => void): () => void {
    this.#listeners.add(listener);
    listener(this.#started?.attendance() ?? []);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Stops serving workers. The leader sees the attendance stream end instead of single sessions,
   * and so treats the stop like the loss of this replica, which gives the workers more time to
   * move.
   */
  stop(): void {
    this.#stopping.abort(new SkeinError('aborted', 'this replica is stopping'));
    this.#listeners.clear();
    for (const unfollow of this.#unfollow) unfollow();
    this.#started?.stop();
  }

  get #sessions(): Sessions {
    this.#stopping.signal.throwIfAborted();
    this.#started ??= new Sessions({
      ...this.#components,
      client: this.#components.createClient(),
      workerOf: (peer) => this.#workers.get(peer),
      onAttendance: (attendance) => {
        for (const listener of this.#listeners) listener([attendance]);
      },
    });
    return this.#started;
  }

  async #serveAttendance(stream: MeshStream): Promise<void> {
    const abort = () => stream.abort();
    const { signal } = this.#stopping;
    if (signal.aborted) return abort();
    signal.addEventListener('abort', abort, { signal: stream.closed });
    const unfollow = this.followAttendance((list) => void stream.send(encode(list)).catch(abort));
    try {
      // The leader sends nothing; reading shows when it has gone.
      for await (const _frame of stream.frames) break;
    } finally {
      unfollow();
      abort();
    }
  }
}
