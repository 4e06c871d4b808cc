/**
 * The leader's verdict on each worker. A worker with a session at some replica is present, and is
 * not asked. A worker without a session is asked directly, and is lost if it does not answer. Pure:
 * time is passed in.
 */

import type { Presence } from '../../../agents/cluster/index.ts';
import { presenceBy, type Report } from '../../membership/liveness/protocol.ts';
import type { PeerId } from '../../mesh/types.ts';

/** The least time from a worker's last sign of life until it is lost; the same as for a replica. */
const LOST_MS = 2500;
/** Time for a worker whose session was closed to open another, before it is asked. */
const MOVE_MS = 1000;
/**
 * Replaces MOVE_MS when the leader is new or has lost a replica, because hundreds of workers may
 * then move at once.
 */
const MASS_MOVE_MS = 6000;
const ASK_AGAIN_MS = 500;
/**
 * The most questions that may be pending at once. Each costs a handshake, and hundreds of
 * handshakes would keep those same workers from opening a session. A worker that has still not been
 * asked MASS_MOVE_MS after its `lostAtMs` is declared lost without a question.
 */
const QUESTIONS_MAX = 16;

type Absence = {
  /** Infinity while a question is open, and once the worker is lost. */
  askAtMs: number;
  lostAtMs: number;
  /** Its last answer to a question. */
  answer: Report | 'none' | undefined;
};

const isAsked = ({ askAtMs, answer }: Absence): boolean =>
  askAtMs === Infinity && answer !== 'none';

export class Presences {
  /** The reports by worker, then by replica. A worker's newest report is the last entry. */
  readonly #sessions = new Map<PeerId, Map<PeerId, Report>>();
  readonly #absent = new Map<PeerId, Absence>();
  readonly #workers = new Set<PeerId>();

  /** Starts tracking `worker`. A replica may already have reported its session. */
  add(worker: PeerId, nowMs: number): void {
    if (this.#workers.has(worker)) return;
    this.#workers.add(worker);
    if (!this.#sessions.has(worker)) this.#setAbsent(worker, nowMs + MASS_MOVE_MS, nowMs);
  }

  remove(worker: PeerId): void {
    this.#workers.delete(worker);
    this.#sessions.delete(worker);
    this.#absent.delete(worker);
  }

  /** `worker` has a session at `home`, and has sent this report. */
  attached(worker: PeerId, home: PeerId, report: Report): void {
    const homes = this.#sessions.get(worker) ?? new Map<PeerId, Report>();
    homes.delete(home);
    this.#sessions.set(worker, homes.set(home, report));
    this.#absent.delete(worker);
  }

  /** Its session at `home` has ended, after a silence of `silentMs`. */
  detached(worker: PeerId, home: PeerId, silentMs: number, nowMs: number): void {
    const lastSignMs = nowMs - silentMs;
    if (this.#endSession(worker, home)) this.#setAbsent(worker, lastSignMs + MOVE_MS, lastSignMs);
  }

  /** Forgets all sessions at `home`, because that replica's reports no longer arrive. */
  homeLost(home: PeerId, nowMs: number): void {
    for (const worker of [...this.#sessions.keys()]) {
      if (this.#endSession(worker, home)) this.#setAbsent(worker, nowMs + MASS_MOVE_MS, nowMs);
    }
  }

  /** The outcome of a question of `step`: undefined if the worker gave no report. */
  answered(worker: PeerId, report: Report | undefined, nowMs: number): void {
    const absence = this.#absent.get(worker);
    // If no question is pending, this answer belongs to an earlier absence and is ignored.
    if (absence === undefined || !isAsked(absence)) return;
    if (report !== undefined) {
      this.#absent.set(worker, {
        askAtMs: nowMs + LOST_MS,
        lostAtMs: nowMs + 2 * LOST_MS,
        answer: report,
      });
    } else if (nowMs >= absence.lostAtMs) absence.answer = 'none';
    else absence.askAtMs = Math.min(nowMs + ASK_AGAIN_MS, absence.lostAtMs);
  }

  /** Returns the workers to ask now, and the time of the next step; Infinity if none is due. */
  step(nowMs: number): { readonly ask: readonly PeerId[]; readonly nextMs: number } {
    const ask: PeerId[] = [];
    let nextMs = Infinity;
    const open = [...this.#absent.values()].filter(isAsked).length;
    for (const [worker, absence] of this.#absent) {
      if (absence.askAtMs <= nowMs) {
        const hasTurn = open + ask.length < QUESTIONS_MAX;
        if (hasTurn) ask.push(worker);
        else if (nowMs >= absence.lostAtMs + MASS_MOVE_MS) absence.answer = 'none';
        absence.askAtMs = hasTurn || absence.answer === 'none' ? Infinity : nowMs + ASK_AGAIN_MS;
      }
      nextMs = Math.min(nextMs, absence.askAtMs);
    }
    return { ask, nextMs };
  }

  /** Undefined for a peer that is no worker. */
  presenceOf(worker: PeerId): Presence | undefined {
    if (!this.#workers.has(worker)) return undefined;
    const reports = [...(this.#sessions.get(worker)?.values() ?? [])];
    const report = reports.at(-1) ?? this.#absent.get(worker)?.answer;
    if (report === 'none') return { kind: 'lost' };
    return report?.kind === 'running' ? presenceBy(report) : { kind: 'suspect' };
  }

  /**
   * Removes the session of `worker` at `home`. Returns true if it was the worker's last session.
   */
  #endSession(worker: PeerId, home: PeerId): boolean {
    const homes = this.#sessions.get(worker);
    if (homes?.delete(home) !== true || homes.size > 0) return false;
    return this.#sessions.delete(worker);
  }

  #setAbsent(worker: PeerId, askAtMs: number, lastSignMs: number): void {
    if (!this.#workers.has(worker)) return;
    this.#absent.set(worker, { askAtMs, lostAtMs: lastSignMs + LOST_MS, answer: undefined });
  }
}
