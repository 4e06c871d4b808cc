/**
 * Diffs current and desired rules into the commands of one atomic nftables transaction. Pure; the
 * generators yield for time slicing.
 */

import type { ObservedTable } from './observed.ts';
import { type Fragment, type MapName, type NftChain, TABLE } from './ruleset.ts';

export type NftCommand =
  | { readonly op: 'add-set'; readonly name: string; readonly definition: string }
  | { readonly op: 'delete-set'; readonly name: string }
  | { readonly op: 'add-chain' | 'flush-chain' | 'delete-chain'; readonly name: string }
  | { readonly op: 'add-rule'; readonly chain: string; readonly rule: string }
  | {
      readonly op: 'add-element' | 'delete-element';
      readonly map: MapName;
      readonly key: string;
      readonly value?: string;
    };

const EMPTY: Fragment = { sets: [], chains: [], elements: [] };

type HeldElement = {
  readonly map: MapName;
  readonly key: string;
  /**
   * By owner. If owners want different values for one key (an external IP, say), the first by name
   * wins.
   */
  readonly values: Map<string, string | undefined>;
};

/** The current rules, by owner. Several owners may share an element (a pod behind two Services). */
export class Ruleset {
  readonly #fragments = new Map<string, Fragment>();
  readonly #elements = new Map<string, HeldElement>();

  /** The expected listing of the table, without the base's chains and sets. */
  *observed(): Generator<void, ObservedTable> {
    const chains = new Map<string, number>();
    const sets = new Set<string>();
    for (const fragment of this.#fragments.values()) {
      for (const { name, rules } of fragment.chains) chains.set(name, rules.length);
      for (const { name } of fragment.sets) sets.add(name);
      yield;
    }
    const elements = new Map<string, string | undefined>();
    for (const [id, held] of this.#elements) {
      elements.set(id, effectiveValue(held));
      yield;
    }
    return { chains, sets, elements };
  }

  /** The commands that add all current rules to a new base table. */
  *rebuild(): Generator<void, NftCommand[]> {
    const sets: NftCommand[] = [];
    const chains: NftCommand[] = [];
    const rules: NftCommand[] = [];
    const elements: NftCommand[] = [];
    for (const fragment of this.#fragments.values()) {
      for (const set of fragment.sets) sets.push({ op: 'add-set', ...set });
      for (const chain of fragment.chains) {
        chains.push({ op: 'add-chain', name: chain.name });
        rules.push(...rulesOf(chain));
      }
      yield;
    }
    for (const held of this.#elements.values()) {
      elements.push(elementCommand('add-element', held));
      yield;
    }
    return [...sets, ...chains, ...rules, ...elements];
  }

  /** Makes `changes` (owner to fragment; undefined removes) the state and returns the commands for it. */
  *change(changes: ReadonlyMap<string, Fragment | undefined>): Generator<void, NftCommand[]> {
    const removals: NftCommand[] = [];
    const additions: NftCommand[] = [];
    const rules: NftCommand[] = [];
    const inserts: NftCommand[] = [];
    const flushes: NftCommand[] = [];
    const deletions: NftCommand[] = [];
    const touched = new Map<string, HeldElement | undefined>();
    for (const [owner, next] of changes) {
      yield;
      const before = this.#fragments.get(owner) ?? EMPTY;
      const after = next ?? EMPTY;
      if (next) this.#fragments.set(owner, next);
      else this.#fragments.delete(owner);
      this.#changeElements(owner, before, after, touched);
      const oldChains = new Map(before.chains.map((chain) => [chain.name, chain]));
      const newNames = new Set(after.chains.map(({ name }) => name));
      const oldSets = new Set(before.sets.map(({ name }) => name));
      const newSets = new Set(after.sets.map(({ name }) => name));
      for (const set of after.sets) {
        if (!oldSets.has(set.name)) additions.push({ op: 'add-set', ...set });
      }
      for (const chain of after.chains) {
        const old = oldChains.get(chain.name);
        if (!old) additions.push({ op: 'add-chain', name: chain.name });
        else if (sameRules(old, chain)) continue;
        else rules.push({ op: 'flush-chain', name: chain.name });
        rules.push(...rulesOf(chain));
      }
      for (const { name } of before.chains) {
        if (newNames.has(name)) continue;
        flushes.push({ op: 'flush-chain', name });
        deletions.push({ op: 'delete-chain', name });
      }
      for (const { name } of before.sets) {
        if (!newSets.has(name)) deletions.push({ op: 'delete-set', name });
      }
    }
    for (const [id, before] of touched) {
      yield;
      const now = this.#elements.get(id);
      if (before && now && effectiveValue(before) === effectiveValue(now)) continue;
      if (before) removals.push(elementCommand('delete-element', before));
      if (now) inserts.push(elementCommand('add-element', now));
    }
    return [...removals, ...additions, ...rules, ...inserts, ...flushes, ...deletions];
  }

  #changeElements(
    owner: string,
    before: Fragment,
    after: Fragment,
    touched: Map<string, HeldElement | undefined>,
  ): void {
    const remember = (id: string) => {
      if (touched.has(id)) return;
      const held = this.#elements.get(id);
      touched.set(id, held ? { ...held, values: new Map(held.values) } : undefined);
    };
    for (const { map, key } of before.elements) {
      const id = `${map} ${key}`;
      remember(id);
      const held = this.#elements.get(id);
      held?.values.delete(owner);
      if (held?.values.size === 0) this.#elements.delete(id);
    }
    for (const { map, key, value } of after.elements) {
      const id = `${map} ${key}`;
      remember(id);
      const held = this.#elements.get(id) ?? { map, key, values: new Map() };
      held.values.set(owner, value);
      this.#elements.set(id, held);
    }
  }
}

/**
 * Independent of the order of changes, so that a rebuild or another process produces the same
 * table.
 */
function effectiveValue({ values }: HeldElement): string | undefined {
  let [winner = ''] = values.keys();
  for (const owner of values.keys()) if (owner < winner) winner = owner;
  return values.get(winner);
}

function elementCommand(op: 'add-element' | 'delete-element', held: HeldElement): NftCommand {
  const value = op === 'add-element' ? effectiveValue(held) : undefined;
  return { op, map: held.map, key: held.key, ...(value === undefined ? {} : { value }) };
}

const sameRules = (a: NftChain, b: NftChain): boolean =>
  a.rules.length === b.rules.length && a.rules.every((rule, index) => rule === b.rules[index]);

const rulesOf = ({ name, rules }: NftChain): NftCommand[] =>
  rules.map((rule) => ({ op: 'add-rule', chain: name, rule }));

/** The commands in nft(8)'s language. */
export function* renderCommands(commands: readonly NftCommand[]): Generator<void, string> {
  const lines: string[] = [];
  for (const command of commands) {
    lines.push(renderCommand(command));
    yield;
  }
  return lines.join('\n');
}

function renderCommand(command: NftCommand): string {
  switch (command.op) {
    case 'add-set':
      return `add set ip ${TABLE} ${quote(command.name)} ${command.definition}`;
    case 'delete-set':
      return `delete set ip ${TABLE} ${quote(command.name)}`;
    case 'add-chain':
      return `add chain ip ${TABLE} ${quote(command.name)}`;
    case 'flush-chain':
      return `flush chain ip ${TABLE} ${quote(command.name)}`;
    case 'delete-chain':
      return `delete chain ip ${TABLE} ${quote(command.name)}`;
    case 'add-rule':
      return `add rule ip ${TABLE} ${quote(command.chain)} ${command.rule}`;
    case 'add-element':
    case 'delete-element': {
      const verb = command.op === 'add-element' ? 'add' : 'delete';
      const value = command.value === undefined ? '' : ` : ${command.value}`;
      return `${verb} element ip ${TABLE} ${command.map} { ${command.key}${value} }`;
    }
  }
}

/** Identifiers of nft allow letters, digits and / \ _ . - only; ids are made of nothing else. */
function quote(name: string): string {
  if (/^[A-Za-z][\w/.-]*$/.test(name)) return name;
  throw new RangeError(`"${name}" cannot name a chain or a set`);
}
