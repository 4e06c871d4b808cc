/** The addresses of the DNS names that backends have, kept up to date in the background. */

import { isDeepStrictEqual } from 'node:util';
import type { Clock, Timer } from '../../../src/lib/clock.ts';

export type NameAnswer =
  /** Without addresses if the name does not exist. */
  | { readonly kind: 'answered'; readonly addresses: readonly string[]; readonly ttlMs: number }
  | { readonly kind: 'failed'; readonly reason: string };

/** Never rejects. */
export type LookUp = (name: string) => Promise<NameAnswer>;

type Entry = { answer?: NameAnswer; timer?: Timer; isUsed: boolean };

const REFRESH_MS_MIN = 5000;
const REFRESH_MS_MAX = 30_000;
const LOOKUPS_AT_ONCE_MAX = 64;

export class NameCache {
  readonly #lookUp: LookUp;
  readonly #clock: Clock;
  readonly #onChange: () => void;
  readonly #entries = new Map<string, Entry>();
  readonly #due = new Set<string>();
  #running = 0;

  /** `onChange` is called when an earlier result of `get` is outdated. */
  constructor(lookUp: LookUp, clock: Clock, onChange: () => void) {
    this.#lookUp = lookUp;
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** Undefined until the first lookup has ended. A failure never replaces an answer. */
  get(name: string): NameAnswer | undefined {
    const entry = this.#entries.get(name);
    if (entry !== undefined) {
      entry.isUsed = true;
      return entry.answer;
    }
    this.#entries.set(name, { isUsed: true });
    this.#enqueue(name);
    return undefined;
  }

  /** Forgets the names that nobody has asked for since the last call. */
  sweep(): void {
    for (const [name, entry] of this.#entries) {
      if (entry.isUsed) entry.isUsed = false;
      else this.#forget(name);
    }
  }

  clear(): void {
    for (const name of this.#entries.keys()) this.#forget(name);
  }

  #forget(name: string): void {
    this.#entries.get(name)?.timer?.cancel();
    this.#entries.delete(name);
    this.#due.delete(name);
  }

  #enqueue(name: string): void {
    this.#due.add(name);
    this.#startDue();
  }

  #startDue(): void {
    for (const name of this.#due) {
      if (this.#running === LOOKUPS_AT_ONCE_MAX) return;
      this.#due.delete(name);
      void this.#refresh(name);
    }
  }

  async #refresh(name: string): Promise<void> {
    const entry = this.#entries.get(name);
    this.#running++;
    const answer = await this.#lookUp(name);
    this.#running--;
    this.#startDue();
    if (entry === undefined || entry !== this.#entries.get(name)) return;
    const ttlMs = answer.kind === 'answered' ? answer.ttlMs : 0;
    const delayMs = Math.min(Math.max(ttlMs, REFRESH_MS_MIN), REFRESH_MS_MAX);
    entry.timer = this.#clock.after(delayMs, () => this.#enqueue(name));
    const before = entry.answer;
    if (answer.kind === 'failed' && before !== undefined) return;
    entry.answer = answer;
    if (!isDeepStrictEqual(addressesOf(before), addressesOf(answer)) || before === undefined)
      this.#onChange();
  }
}

const addressesOf = (answer: NameAnswer | undefined): readonly string[] | undefined =>
  answer?.kind === 'answered' ? answer.addresses.toSorted() : undefined;
