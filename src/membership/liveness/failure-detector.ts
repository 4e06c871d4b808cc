/**
 * The leader's verdict on each member: present, suspect or lost. README.md has the states. Pure:
 * monotonic time is passed with each call, and `step` returns the questions to send.
 */

import type { Presence } from '../../../agents/cluster/index.ts';
import type { PeerId } from '../../mesh/types.ts';
import { presenceBy, type Report } from './protocol.ts';

export type Question =
  /** Ask `peer` itself, and pass the question to `reported` with the outcome. */
  | { readonly kind: 'report'; readonly peer: PeerId }
  /** Have `intermediary` ask `peer`, and call `probed` if it replies. */
  | { readonly kind: 'confirm'; readonly peer: PeerId; readonly intermediary: PeerId };

export type Step = {
  readonly questions: readonly Question[];
  /** True if a presence has changed since the last step. */
  readonly changed: boolean;
  /** When `step` is due again without an input; Infinity if never. */
  readonly nextMs: number;
};

/**
 * After LOST_MS without a sign of life a suspect is lost. After LATE_MS, other members
 * (intermediaries) are asked to reach it.
 */
const LOST_MS = 2_500;
const LATE_MS = 1_000;
/** Interval of questions about one member. */
const ROUND_MS = 500;
const INTERMEDIARIES = 3;
/**
 * The least time from the first question to intermediaries until a suspect is declared lost.
 * INQUIRY_MAX_MS applies while no intermediary has replied, since the leader itself may be slow.
 */
const INQUIRY_MIN_MS = 500;
const INQUIRY_MAX_MS = 1_500;

/** The rounds of questions to intermediaries since a suspect's last sign of life. */
type Inquiry = {
  readonly beganMs: number;
  nextRoundMs: number;
  intermediaries: 'none asked' | 'silent' | 'replied';
};

/** A member that is not present. */
type Absence = {
  /** Its last sign of life; undefined once it is lost. */
  heardMs: number | undefined;
  inquiry: Inquiry | undefined;
  /** The pending question to the member itself. */
  asking: Question | undefined;
  nextAskMs: number;
  /** The intermediary that reached it last, unless the member itself has answered since. */
  reachedBy: PeerId | undefined;
};

const SUSPECT: Presence = { kind: 'suspect' };
const CUT_OFF: Presence = { kind: 'suspect', isCutOff: true };
const LOST: Presence = { kind: 'lost' };

/** The verdicts of one term of leadership. */
export class FailureDetector {
  readonly #self: PeerId;
  readonly #connected: Set<PeerId>;
  /** Every member is in exactly one of `#present` and `#absent`. */
  readonly #present = new Map<PeerId, Presence>();
  readonly #absent = new Map<PeerId, Absence>();
  #intermediaryTurn = 0;
  #changed = false;

  /** @param connected the peers with a link at this moment. */
  constructor(self: PeerId, connected: readonly PeerId[]) {
    this.#self = self;
    this.#connected = new Set([self, ...connected]);
  }

  /** Undefined for a peer that is no member. */
  presenceOf(peer: PeerId): Presence | undefined {
    const absence = this.#absent.get(peer);
    if (absence === undefined) return this.#present.get(peer);
    if (absence.heardMs === undefined) return LOST;
    return absence.reachedBy === undefined ? SUSPECT : CUT_OFF;
  }

  /** Replaces the members; a new one begins as a suspect. */
  setMembers(members: ReadonlySet<PeerId>, nowMs: number): void {
    for (const known of [this.#present, this.#absent]) {
      for (const peer of known.keys()) if (!members.has(peer)) known.delete(peer);
    }
    for (const peer of members) if (this.presenceOf(peer) === undefined) this.#suspect(peer, nowMs);
    this.#changed = true;
  }

  /** A new link may lead to a restarted process, so the member's last report is doubted. */
  connected(peer: PeerId, nowMs: number): void {
    this.#connected.add(peer);
    this.doubt(peer, 0, nowMs);
  }

  disconnected(peer: PeerId, silentMs: number, nowMs: number): void {
    this.#connected.delete(peer);
    this.doubt(peer, silentMs, nowMs);
  }

  /** The member's last report may be outdated; it has been silent for `silentMs`. */
  doubt(peer: PeerId, silentMs: number, nowMs: number): void {
    const absence = this.#absent.get(peer);
    if (absence !== undefined) {
      // Ask again: the answer to the pending question may be older than the reason for this doubt.
      absence.asking = undefined;
      absence.nextAskMs = nowMs;
    } else if (this.#present.delete(peer)) this.#suspect(peer, nowMs - silentMs);
  }

  /** Handles the outcome of a question to the member itself; undefined: there was no answer. */
  reported(question: Question, report: Report | undefined, nowMs: number): void {
    const { peer } = question;
    const absence = this.#absent.get(peer);
    if (absence === undefined) return;
    if (report !== undefined) {
      // Any report, even `starting`, turns a lost member back into a suspect. A joining node is
      // declared lost before it can answer, and must not stay Unknown while it is starting.
      this.#changed ||= absence.heardMs === undefined || absence.reachedBy !== undefined;
      absence.reachedBy = undefined;
      noteSignOfLife(absence, nowMs);
    }
    if (absence.asking !== question) return;
    absence.asking = undefined;
    if (report?.kind !== 'running') return;
    this.#absent.delete(peer);
    this.#present.set(peer, presenceBy(report));
    this.#changed = true;
  }

  /** Handles the reply of an intermediary. It does not revive a lost member: only its own report does. */
  probed(
    { peer, intermediary }: Extract<Question, { kind: 'confirm' }>,
    reached: boolean,
    nowMs: number,
  ): void {
    const absence = this.#absent.get(peer);
    if (absence?.heardMs === undefined) return;
    if (reached) {
      this.#changed ||= absence.reachedBy === undefined;
      absence.reachedBy = intermediary;
      noteSignOfLife(absence, nowMs);
    } else if (absence.inquiry !== undefined) absence.inquiry.intermediaries = 'replied';
  }

  /** Must be called after every input, and at the `nextMs` of its last result. */
  step(nowMs: number): Step {
    const questions: Question[] = [];
    let nextMs = Infinity;
    for (const [peer, absence] of this.#absent) {
      nextMs = Math.min(
        nextMs,
        this.#maybeAsk(peer, absence, { nowMs, questions }),
        this.#inquire(peer, absence, { nowMs, questions }),
      );
    }
    const changed = this.#changed;
    this.#changed = false;
    return { questions, changed, nextMs };
  }

  #suspect(peer: PeerId, heardMs: number): void {
    const unasked = { inquiry: undefined, asking: undefined, reachedBy: undefined };
    this.#absent.set(peer, { ...unasked, heardMs, nextAskMs: heardMs });
    this.#changed = true;
  }

  /** Asks the member itself. Returns when that is due next. */
  #maybeAsk(peer: PeerId, absence: Absence, { nowMs, questions }: Stepping): number {
    if (absence.asking !== undefined || !this.#connected.has(peer)) return Infinity;
    if (nowMs < absence.nextAskMs) return absence.nextAskMs;
    absence.asking = { kind: 'report', peer };
    absence.nextAskMs = nowMs + ROUND_MS;
    questions.push(absence.asking);
    return Infinity;
  }

  /** Asks intermediaries about a late suspect, or declares it lost. Returns when either is due next. */
  #inquire(peer: PeerId, absence: Absence, { nowMs, questions }: Stepping): number {
    const { heardMs } = absence;
    if (heardMs === undefined) return Infinity;
    if (nowMs < heardMs + LATE_MS) return heardMs + LATE_MS;
    absence.inquiry ??= { beganMs: nowMs, nextRoundMs: nowMs, intermediaries: 'none asked' };
    const { inquiry } = absence;
    if (nowMs >= verdictMs(heardMs, inquiry)) {
      absence.heardMs = undefined;
      absence.inquiry = undefined;
      this.#changed = true;
      return Infinity;
    }
    if (nowMs >= inquiry.nextRoundMs) {
      inquiry.nextRoundMs = nowMs + ROUND_MS;
      for (const intermediary of this.#chooseIntermediaries(absence.reachedBy)) {
        questions.push({ kind: 'confirm', peer, intermediary });
        if (inquiry.intermediaries === 'none asked') inquiry.intermediaries = 'silent';
      }
    }
    return Math.min(inquiry.nextRoundMs, verdictMs(heardMs, inquiry));
  }

  /**
   * Chooses the intermediary that last reached the suspect (`proven`), and fills up with other
   * present members in rotation.
   */
  #chooseIntermediaries(proven: PeerId | undefined): Set<PeerId> {
    const able = [...this.#present.keys()].filter((peer) => peer !== this.#self);
    const chosen = new Set(able.filter((peer) => peer === proven));
    while (chosen.size < Math.min(INTERMEDIARIES, able.length)) {
      chosen.add(able[this.#intermediaryTurn++ % able.length] as PeerId);
    }
    return chosen;
  }
}

type Stepping = { readonly nowMs: number; readonly questions: Question[] };

function noteSignOfLife(absence: Absence, nowMs: number): void {
  absence.heardMs = nowMs;
  absence.inquiry = undefined;
}

function verdictMs(heardMs: number, { beganMs, intermediaries }: Inquiry): number {
  const inquiryMs = intermediaries === 'silent' ? INQUIRY_MAX_MS : INQUIRY_MIN_MS;
  return Math.max(heardMs + LOST_MS, beganMs + inquiryMs);
}
