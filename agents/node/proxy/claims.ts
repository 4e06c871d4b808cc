/**
 * Resolves conflicts between node ports, host ports and external IPs, which are allocated
 * independently: what a load balancer has granted wins, then the older object. Objects of one
 * namespace do not exclude each other. Pure.
 */

export type Claimant = {
  /** Unique among Services and pods. */
  readonly id: string;
  readonly kind: 'Service' | 'Pod';
  readonly namespace: string;
  /** The creationTimestamp; an unknown one counts as the newest. */
  readonly since: string | undefined;
  /** The claimant's keys that a load balancer has granted to it. Default none. */
  readonly granted?: ReadonlySet<string>;
};

type Held = { readonly claimant: Claimant; readonly keys: ReadonlySet<string> };

const LATEST = '~';
const NONE: ReadonlySet<string> = new Set();

/** All claims of one node. */
export class Claims {
  readonly #held = new Map<string, Held>();
  readonly #byKey = new Map<string, Claimant[]>();

  /** Replaces the claimant's keys. Returns the other claimants that may be affected. */
  set(claimant: Claimant, keys: ReadonlySet<string>): readonly Claimant[] {
    const before = this.#held.get(claimant.id);
    if (before === undefined && keys.size === 0) return [];
    if (before !== undefined && isSame(before, { claimant, keys })) return [];
    const concerned = new Map<string, Claimant>();
    const note = (key: string) => {
      for (const other of this.#byKey.get(key) ?? []) concerned.set(other.id, other);
    };
    for (const key of before?.keys ?? []) {
      const left = (this.#byKey.get(key) ?? []).filter(({ id }) => id !== claimant.id);
      if (left.length > 0) this.#byKey.set(key, left);
      else this.#byKey.delete(key);
      note(key);
    }
    for (const key of keys) {
      note(key);
      const rank = ({ granted }: Claimant) => (granted?.has(key) ? 0 : 1);
      const all = [...(this.#byKey.get(key) ?? []), claimant];
      this.#byKey.set(
        key,
        all.sort((a, b) => rank(a) - rank(b) || byAge(a, b)),
      );
    }
    if (keys.size > 0) this.#held.set(claimant.id, { claimant, keys });
    else this.#held.delete(claimant.id);
    return [...concerned.values()];
  }

  /** The claimant that holds `key` instead of `id`; undefined if `id` holds it. */
  holder(id: string, key: string): Claimant | undefined {
    const served: Claimant[] = [];
    for (const claimant of this.#byKey.get(key) ?? []) {
      const winner = served.find((other) => excludes(other, claimant));
      if (claimant.id === id) return winner;
      if (winner === undefined) served.push(claimant);
    }
    return undefined;
  }
}

/** Conflicts between pods are left to the scheduler, which also considers hostIP. */
const excludes = (one: Claimant, other: Claimant): boolean =>
  one.namespace !== other.namespace && (one.kind === 'Service' || other.kind === 'Service');

function byAge(a: Claimant, b: Claimant): number {
  const [one, other] = [a, b].map(({ since = LATEST, kind, id }) => [
    since,
    kind === 'Service' ? '0' : '1',
    id,
  ]) as [string[], string[]];
  const at = one.findIndex((part, index) => part !== other[index]);
  return at < 0 ? 0 : (one[at] ?? '') < (other[at] ?? '') ? -1 : 1;
}

function isSame(a: Held, b: Held): boolean {
  const [one, other] = [a.claimant, b.claimant];
  return (
    one.since === other.since && isSameSet(a.keys, b.keys) && isSameSet(one.granted, other.granted)
  );
}

function isSameSet(a: ReadonlySet<string> = NONE, b: ReadonlySet<string> = NONE): boolean {
  return a.size === b.size && [...a].every((key) => b.has(key));
}
