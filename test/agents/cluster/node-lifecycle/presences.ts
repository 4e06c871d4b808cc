import type { NodeLiveness, Presence } from '../../../../agents/cluster/node-lifecycle/protocol.ts';

/** The leader's verdicts from feature level 4 on; there are none at first. */
export class Presences implements NodeLiveness {
  /** How often the controller has asked for one. */
  lookups = 0;
  readonly #of = new Map<string, Presence>();
  readonly #listeners = new Set<() => void>();

  presenceOf(name: string): Presence | undefined {
    this.lookups++;
    return this.#of.get(name);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  set(presence: Presence, ...names: string[]): void {
    for (const name of names) this.#of.set(name, presence);
    for (const listener of this.#listeners) listener();
  }
}
