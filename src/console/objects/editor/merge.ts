/** Carries the user's edit over to an object that has changed since the edit began. */

import { isFields, isSame } from '../common/values.ts';

type Versions = {
  /** The object when the edit began. */
  readonly base: unknown;
  readonly mine: unknown;
  /** The object now. */
  readonly theirs: unknown;
};

/**
 * Merges both sides' changes. If both changed a field, the user's value wins and the field's path
 * is listed in `conflicts`.
 */
export function mergeEdit(versions: Versions): { merged: unknown; conflicts: string[] } {
  const conflicts: string[] = [];
  return { merged: merge(versions, '', conflicts), conflicts };
}

function merge({ base, mine, theirs }: Versions, path: string, conflicts: string[]): unknown {
  if (isSame(base, mine)) return theirs;
  if (isSame(base, theirs) || isSame(mine, theirs)) return mine;
  const isList = Array.isArray(mine);
  const [before, ours, others] = [base ?? (isList ? [] : {}), mine, theirs].map((value) =>
    isList ? itemsByName(value) : isFields(value) ? new Map(Object.entries(value)) : undefined,
  );
  if (!before || !ours || !others) {
    conflicts.push(path.replace(/^\./, ''));
    return mine;
  }
  const entries = [...new Set([...ours.keys(), ...others.keys()])]
    .map((name) => {
      const inner = { base: before.get(name), mine: ours.get(name), theirs: others.get(name) };
      return [name, merge(inner, isList ? `${path}[${name}]` : `${path}.${name}`, conflicts)];
    })
    .filter(([, value]) => value !== undefined);
  return isList ? entries.map(([, value]) => value) : Object.fromEntries(entries);
}

/**
 * Indexes a list by `name`, as for containers, variables and volumes. Returns undefined for a list
 * without unique names, which is then merged as a single value.
 */
function itemsByName(list: unknown): Map<string, unknown> | undefined {
  if (!Array.isArray(list) || !list.every(isFields)) return undefined;
  const items = new Map(list.map((item) => [String(item['name'] ?? ''), item]));
  return items.size === list.length && !items.has('') ? items : undefined;
}
