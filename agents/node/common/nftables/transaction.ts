/**
 * Diffs current and desired fragments into one atomic nftables transaction. Pure; the generators
 * yield for time slicing.
 */

import type { Transaction } from './script.ts';
import type { Fragment, FragmentChanges, NftChain, NftElement, NftSet } from './table.ts';

const EMPTY: Fragment = { sets: [], chains: [], elements: [] };
const ELEMENTS_PER_STEP = 1000;

/** The content of one table, by owner. */
export class Ruleset {
  readonly #fragments = new Map<string, Fragment>();
  readonly #sets = new SharedItems<NftSet>(() => true);
  readonly #chains = new SharedItems<NftChain>(hasSameRules);
  /** By the name of their set. */
  readonly #elements = new Map<string, SharedItems<NftElement>>();

  /** The transaction that fills an empty table. */
  *rebuild(): Generator<void, Transaction> {
    const added = emptyParts();
    yield* this.#sets.collect(added.sets);
    yield* this.#chains.collect(added.chains);
    for (const elements of this.#elements.values()) yield* elements.collect(added.elements);
    return { removed: EMPTY, added };
  }

  /** Makes `changes` the state and returns the transaction for it. */
  *change(changes: FragmentChanges): Generator<void, Transaction> {
    for (const [owner, next] of changes) {
      yield* this.#replace(owner, this.#fragments.get(owner) ?? EMPTY, next ?? EMPTY);
      if (next) this.#fragments.set(owner, next);
      else this.#fragments.delete(owner);
      yield;
    }
    const [removed, added] = [emptyParts(), emptyParts()];
    yield* this.#sets.takeChanges(removed.sets, added.sets);
    yield* this.#chains.takeChanges(removed.chains, added.chains);
    for (const [set, elements] of this.#elements) {
      if (!elements.hasChanges) continue;
      yield* elements.takeChanges(removed.elements, added.elements);
      if (elements.isEmpty) this.#elements.delete(set);
    }
    return { removed, added };
  }

  *#replace(owner: string, before: Fragment, after: Fragment): Generator<void, void> {
    let count = 0;
    for (const { name } of before.sets) this.#sets.release(name, owner);
    for (const { name } of before.chains) this.#chains.release(name, owner);
    for (const { set, key } of before.elements) {
      this.#elements.get(set)?.release(key, owner);
      if (++count % ELEMENTS_PER_STEP === 0) yield;
    }
    for (const set of after.sets) this.#sets.hold(set.name, owner, set);
    for (const chain of after.chains) this.#chains.hold(chain.name, owner, chain);
    for (const element of after.elements) {
      const elements = this.#elements.get(element.set) ?? new SharedItems(hasSameValue);
      this.#elements.set(element.set, elements);
      elements.hold(element.key, owner, element);
      if (++count % ELEMENTS_PER_STEP === 0) yield;
    }
  }
}

/**
 * The owners of one key, with the item of each. The first by name wins, so that the table does not
 * depend on the order of changes.
 */
class Owners<T> {
  readonly #items = new Map<string, T>();
  /**
   * The first owner by name. Cached, as thousands of Services share a chain; undefined if it must
   * be searched for again.
   */
  #first: string | undefined;

  get size(): number {
    return this.#items.size;
  }

  get item(): T | undefined {
    if (this.#first === undefined) {
      let [first = ''] = this.#items.keys();
      for (const owner of this.#items.keys()) if (owner < first) first = owner;
      this.#first = first;
    }
    return this.#items.get(this.#first);
  }

  set(owner: string, item: T): this {
    this.#items.set(owner, item);
    if (this.#first !== undefined && owner < this.#first) this.#first = owner;
    return this;
  }

  delete(owner: string): void {
    this.#items.delete(owner);
    if (owner === this.#first) this.#first = undefined;
  }
}

/** Most items have one owner, and a Map for each would triple their memory. */
type Holders<T> = { readonly owner: string; readonly item: T } | Owners<T>;

/** Items by key, each held by one owner or more. */
class SharedItems<T> {
  readonly #isSame: (a: T, b: T) => boolean;
  readonly #holders = new Map<string, Holders<T>>();
  /** For each key touched since the last `takeChanges`, the item that was in effect before. */
  readonly #before = new Map<string, T | undefined>();

  constructor(isSame: (a: T, b: T) => boolean) {
    this.#isSame = isSame;
  }

  get isEmpty(): boolean {
    return this.#holders.size === 0;
  }

  get hasChanges(): boolean {
    return this.#before.size > 0;
  }

  hold(key: string, owner: string, item: T): void {
    const held = this.#touch(key);
    if (held === undefined) this.#holders.set(key, { owner, item });
    else if (held instanceof Owners) held.set(owner, item);
    else this.#holders.set(key, new Owners<T>().set(held.owner, held.item).set(owner, item));
  }

  release(key: string, owner: string): void {
    const held = this.#touch(key);
    if (held instanceof Owners) held.delete(owner);
    if (held instanceof Owners ? held.size === 0 : held?.owner === owner) this.#holders.delete(key);
  }

  *collect(items: T[]): Generator<void, void> {
    for (const { item } of this.#holders.values()) {
      if (item !== undefined) items.push(item);
      yield;
    }
  }

  *takeChanges(removed: T[], added: T[]): Generator<void, void> {
    for (const [key, before] of this.#before) {
      yield;
      const now = this.#holders.get(key)?.item;
      if (before && now && this.#isSame(before, now)) continue;
      if (before) removed.push(before);
      if (now) added.push(now);
    }
    this.#before.clear();
  }

  #touch(key: string): Holders<T> | undefined {
    const held = this.#holders.get(key);
    if (!this.#before.has(key)) this.#before.set(key, held?.item);
    return held;
  }
}

function emptyParts(): { sets: NftSet[]; chains: NftChain[]; elements: NftElement[] } {
  return { sets: [], chains: [], elements: [] };
}

const hasSameValue = (a: NftElement, b: NftElement): boolean => a.value === b.value;

const hasSameRules = (a: NftChain, b: NftChain): boolean =>
  a.rules.length === b.rules.length && a.rules.every((rule, index) => rule === b.rules[index]);
