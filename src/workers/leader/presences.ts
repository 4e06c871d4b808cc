/**
 * The leader's verdict on each worker. A worker with a session at some replica is present, at no cost.
 * One without is asked directly, and lost when it does not answer. Pure: time is passed in.
 */

import type { Presence } from '../../../agents/cluster/index.ts';
import type { Report } from '../../membership/liveness/protocol.ts';
import type { PeerId } from '../../mesh/types.ts';

/** A worker is lost no sooner after its last sign of life, as a replica. */
const LOST_MS = 2500;
/** Time for a worker whose session was closed to open another, before it is asked. */
const MOVE_MS = 1000;
/** The same when the leader is new, or has lost a replica: hundreds of workers move at once then. */
const MASS_MOVE_MS = 6000;
const ASK_AGAIN_MS = 500;
/**
 * Open questions. Each costs a handshake: hundreds would keep the workers that they ask about from
 * opening a session. One that has not had its turn MASS_MOVE_MS after it was due to be lost is lost.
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
  /** By worker and replica; the newest report is the last. */
  readonly #sessions = new Map<PeerId, Map<PeerId, Report>>();
  readonly #absent = new Map<PeerId, Absence>();
  readonly #workers = new Set<PeerId>();

  /** Begins to judge `worker`; its session may have been reported before. */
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

  /** Nothing is known of the sessions at `home` any more. */
  homeLost(home: PeerId, nowMs: number): void {
    for (const worker of [...this.#sessions.keys()]) {
      if (this.#endSession(worker, home)) this.#setAbsent(worker, nowMs + MASS_MOVE_MS, nowMs);
    }
  }

  /** The outcome of a question of `step`: undefined if the worker gave no report. */
  answered(worker: PeerId, report: Report | undefined, nowMs: number): void {
    const absence = this.#absent.get(worker);
    // Otherwise the question belongs to an earlier absence.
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
    return report?.kind === 'running'
      ? { kind: 'present', ready: report.ready }
      : { kind: 'suspect' };
  }

  /** True if that was the worker's last session. */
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
