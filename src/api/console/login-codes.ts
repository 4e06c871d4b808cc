/**
 * One-time codes, which carry a session into a browser by its URL. They are in the memory of one
 * node: that makes them single-use without a quorum.
 */

import { randomBytes } from 'node:crypto';
import type { ConsoleSession } from '../../contracts/console-session.ts';
import type { Clock } from '../../lib/clock.ts';
import { tooManyRequests } from '../http/errors.ts';

/**
 * Lifetime of a code: long enough for the user to compare the fingerprint in the browser's
 * certificate warning.
 */
export const CODE_SECONDS = 120;
const CODES_MAX = 256;
/** A further code replaces the user's oldest, so that one user cannot lock the others out. */
const CODES_PER_USER_MAX = 8;

type Entry = { readonly session: ConsoleSession; readonly untilMs: number };

/** The codes that this node has issued. */
export class LoginCodes {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a new code. Throws 429 if too many wait. */
  issue(session: ConsoleSession): string {
    const nowMs = this.#clock.monotonicMs();
    let ofUser = 0;
    for (const [code, entry] of [...this.#entries].reverse()) {
      const isSurplus =
        entry.session.user.name === session.user.name && ++ofUser >= CODES_PER_USER_MAX;
      if (isSurplus || entry.untilMs <= nowMs) this.#entries.delete(code);
    }
    if (this.#entries.size >= CODES_MAX) throw tooManyRequests();
    const code = randomBytes(24).toString('base64url');
    this.#entries.set(code, { session, untilMs: nowMs + CODE_SECONDS * 1000 });
    return code;
  }

  /** The session of a code, which is then used up; undefined if it is unknown or too old. */
  redeem(code: string): ConsoleSession | undefined {
    const entry = this.#entries.get(code);
    this.#entries.delete(code);
    return entry && entry.untilMs > this.#clock.monotonicMs() ? entry.session : undefined;
  }
}
