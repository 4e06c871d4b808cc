/** The addresses of the DNS names that backends have, kept up to date in the background. */

import { isDeepStrictEqual } from 'node:util';
import type { Reconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';

export type NameAnswer =
  /** Without addresses if the name does not exist. */
  | { readonly kind: 'answered'; readonly addresses: readonly string[]; readonly ttlMs: number }
  | { readonly kind: 'failed'; readonly reason: string };

/** Never rejects. */
export type LookUp = (name: string) => Promise<NameAnswer>;

type Components = Pick<NodeAgentContext, 'reconcile'> & {
  readonly lookUp: LookUp;
  /** Called when an earlier result of `get` is outdated. */
  readonly onChange: () => void;
};

type Entry = { answer?: NameAnswer; isUsed: boolean };

const REFRESH_MS_MIN = 5000;
const REFRESH_MS_MAX = 30_000;
const LOOKUPS_AT_ONCE_MAX = 64;

export class NameCache {
  readonly #components: Components;
  readonly #reconcilerName: string;
  readonly #entries = new Map<string, Entry>();
  /** Started with the first name. */
  #reconciler: Reconciler | undefined;

  constructor(components: Components, reconcilerName: string) {
    this.#components = components;
    this.#reconcilerName = reconcilerName;
  }

  /** Undefined until the first lookup has ended. A failure never replaces an answer. */
  get(name: string): NameAnswer | undefined {
    const entry = this.#entries.get(name);
    if (entry !== undefined) {
      entry.isUsed = true;
      return entry.answer;
    }
    this.#entries.set(name, { isUsed: true });
    this.#reconciler ??= this.#components.reconcile({
      name: this.#reconcilerName,
      watches: [],
      concurrency: LOOKUPS_AT_ONCE_MAX,
      reconcile: (due) => this.#refresh(due),
    });
    this.#reconciler.add(name);
    return undefined;
  }

  /** Forgets the names that nobody has asked for since the last call. */
  sweep(): void {
    for (const [name, entry] of this.#entries) {
      if (entry.isUsed) entry.isUsed = false;
      else this.#entries.delete(name);
    }
  }

  clear(): void {
    this.#entries.clear();
  }

  async #refresh(name: string): Promise<ReconcileResult> {
    const entry = this.#entries.get(name);
    if (entry === undefined) return { kind: 'done' };
    const answer = await this.#components.lookUp(name);
    if (entry !== this.#entries.get(name)) return { kind: 'done' };
    const before = entry.answer;
    if (answer.kind === 'answered' || before === undefined) {
      entry.answer = answer;
      if (!isDeepStrictEqual(addressesOf(before), addressesOf(answer)) || before === undefined)
        this.#components.onChange();
    }
    const ttlMs = answer.kind === 'answered' ? answer.ttlMs : 0;
    return { kind: 'again', afterMs: Math.min(Math.max(ttlMs, REFRESH_MS_MIN), REFRESH_MS_MAX) };
  }
}

const addressesOf = (answer: NameAnswer | undefined): readonly string[] | undefined =>
  answer?.kind === 'answered' ? answer.addresses.toSorted() : undefined;
