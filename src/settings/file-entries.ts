/**
 * The entries of config.yaml that set something, and the choice of which entries to drop when they
 * contradict each other. Pure.
 */

import type { SettingKey } from './settings.ts';

export type FileEntry = {
  readonly key: SettingKey;
  /** What the file calls it, for messages. */
  readonly name: string;
  readonly value: unknown;
  /** True if the entry is dropped with a warning rather than keeping the node from starting. */
  readonly isDroppable: boolean;
};

/**
 * The start of the warning that one entry of the list `name` is skipped. The other entries of the
 * list still apply.
 */
export const skippedEntry = (name: string, entry: unknown): string =>
  `${name}: the entry ${JSON.stringify(entry)} is skipped`;

/** The value and the name of each setting. Several entries of one setting make a list. */
export function settingsOfEntries(entries: readonly FileEntry[]) {
  const values: Partial<Record<SettingKey, unknown>> = {};
  const names: Partial<Record<SettingKey, string>> = {};
  for (const { key, name, value } of entries) {
    values[key] = key in values ? [values[key], value].flat() : value;
    names[key] ??= name;
  }
  return { values, names };
}

/**
 * Returns the droppable entries that contradict the others, each with its problem. `problemOf`
 * returns undefined for entries with which a node starts.
 */
export function entriesToDrop(
  entries: readonly FileEntry[],
  problemOf: (kept: readonly FileEntry[]) => string | undefined,
): ReadonlyMap<FileEntry, string> {
  const dropped = new Map(entries.filter((one) => one.isDroppable).map((one) => [one, '']));
  if (dropped.size === 0 || problemOf(entries) === undefined) return new Map();
  // Add the droppable entries back one by one, and repeat until no more fit. An entry may be valid
  // only together with a later one: a soft eviction threshold needs its grace period.
  let sizeBefore: number;
  do {
    sizeBefore = dropped.size;
    for (const entry of dropped.keys()) {
      const problem = problemOf(entries.filter((one) => one === entry || !dropped.has(one)));
      if (problem === undefined) dropped.delete(entry);
      else dropped.set(entry, problem);
    }
  } while (dropped.size < sizeBefore);
  return dropped;
}
