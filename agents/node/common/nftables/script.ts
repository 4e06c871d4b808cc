/** Renders a transaction in the syntax of nft(8). Pure; the generators yield for time slicing. */

import { type Fragment, type NftElement, type NftTable, tableId } from './table.ts';

/** A chain or element that changes is in both `removed` and `added`. */
export type Transaction = { readonly removed: Fragment; readonly added: Fragment };

/** A command per element would cost libnftables several times as much. */
const ELEMENTS_PER_COMMAND = 500;

/** The commands of a transaction, a line each; empty if it changes nothing. */
export function* renderTransaction(
  table: NftTable,
  { removed, added }: Transaction,
): Generator<void, string> {
  const id = tableId(table);
  const lines = yield* elementCommands('delete', id, removed.elements);
  const obsolete = new Set(removed.chains.map(({ name }) => name));
  for (const name of obsolete) lines.push(`flush chain ${id} ${identifier(name)}`);
  for (const { name, definition } of added.sets) {
    const kind = definition.includes(' : ') ? 'map' : 'set';
    lines.push(`add ${kind} ${id} ${identifier(name)} ${definition}`);
  }
  for (const { name, hook } of added.chains) {
    if (obsolete.delete(name)) continue;
    lines.push(`add chain ${id} ${identifier(name)}${hook ? ` { ${hook}; policy accept; }` : ''}`);
  }
  for (const { name, rules } of added.chains) {
    for (const rule of rules) lines.push(`add rule ${id} ${name} ${rule}`);
    yield;
  }
  for (const line of yield* elementCommands('add', id, added.elements)) lines.push(line);
  for (const name of obsolete) lines.push(`delete chain ${id} ${name}`);
  for (const { name } of removed.sets) lines.push(`delete set ${id} ${identifier(name)}`);
  return lines.join('\n');
}

/** Deletes a table, whether or not it exists. */
export function deleteTableScript(table: NftTable): string {
  return `add table ${tableId(table)}\ndelete table ${tableId(table)}`;
}

function* elementCommands(
  verb: 'add' | 'delete',
  id: string,
  elements: readonly NftElement[],
): Generator<void, string[]> {
  const lines: string[] = [];
  for (let at = 0; at < elements.length; at += ELEMENTS_PER_COMMAND) {
    const bySet = Map.groupBy(elements.slice(at, at + ELEMENTS_PER_COMMAND), ({ set }) => set);
    for (const [set, members] of bySet) {
      const texts = members.map(({ key, value }) =>
        verb === 'add' && value !== undefined ? `${key} : ${value}` : key,
      );
      lines.push(`${verb} element ${id} ${identifier(set)} { ${texts.join(', ')} }`);
    }
    yield;
  }
  return lines;
}

/** Identifiers of nft allow letters, digits and / _ . - only. */
function identifier(name: string): string {
  if (/^[A-Za-z][\w/.-]*$/.test(name)) return name;
  throw new RangeError(`"${name}" cannot name a chain or a set`);
}
