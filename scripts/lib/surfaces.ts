/**
 * The public surfaces of the core's folders: the files that a feature may import
 * (docs/dev/code-layout.md, "Public surfaces"). Each folder declares its surface in public.json.
 */

import { glob, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as v from 'valibot';

/** A feature's import of the core file `target`, whose path is relative to the repository. */
export type CoreImport = {
  readonly target: string;
  /** The text of the import statement. */
  readonly statement: string;
};

export type Violation = { readonly file: string; readonly imports: string; readonly why: string };

type Entry = {
  /** The public.json that has the entry. */
  readonly surface: string;
  readonly key: string;
  /** The exports that are public. Undefined if all of them are. */
  readonly only: readonly string[] | undefined;
};

/** The entries of all surfaces, by their path from the root: `src/api/status.ts`, `src/lib/*`. */
export type Surfaces = ReadonlyMap<string, Entry>;

const SURFACE_FILE = 'public.json';
const OFFERS = v.pipe(v.string(), v.nonEmpty('say what the entry offers'));
const SURFACE = v.record(
  v.pipe(v.string(), v.excludes('..', 'list only files of this folder')),
  v.union([OFFERS, v.strictObject({ offers: OFFERS, only: v.array(v.string()) })]),
);

/** Reads the surfaces of the repository at `root`. Throws if one of them is malformed. */
export async function readSurfaces(root: string): Promise<Surfaces> {
  const entries = new Map<string, Entry>();
  for await (const surface of glob(`{src,agents}/*/${SURFACE_FILE}`, { cwd: root })) {
    const parsed = v.safeParse(SURFACE, JSON.parse(await readFile(join(root, surface), 'utf8')));
    if (!parsed.success) throw new Error(`${surface}: ${v.summarize(parsed.issues)}`);
    for (const [key, value] of Object.entries(parsed.output)) {
      const only = typeof value === 'string' ? undefined : value.only;
      entries.set(join(dirname(surface), key), { surface, key, only });
    }
  }
  return entries;
}

/** Why the import is outside the public surfaces, or undefined if it is within them. */
export function whyPrivate(
  surfaces: Surfaces,
  { target, statement }: CoreImport,
): string | undefined {
  const entry = entryFor(surfaces, target);
  const remedy =
    "use the feature's host or what that surface offers, or add to the surface if this is meant for features";
  if (entry === undefined) {
    const folder = target.split('/').slice(0, 2).join('/');
    return `this file is not in ${folder}/${SURFACE_FILE}: ${remedy}`;
  }
  const { surface, only } = entry;
  if (only === undefined) return undefined;
  const offered = `${surface} offers only ${only.join(', ')} of this file`;
  const names = namesIn(statement);
  if (names === undefined) return `${offered}: import by name, not the whole module`;
  const others = names.filter((name) => !only.includes(name));
  return others.length > 0 ? `${offered}, not ${others.join(', ')}: ${remedy}` : undefined;
}

/** Reports the entries that do not exist, and the entries and names that none of `imports` uses. */
export async function staleEntries(
  root: string,
  surfaces: Surfaces,
  imports: readonly CoreImport[],
): Promise<Violation[]> {
  const importsByEntry = Map.groupBy(imports, ({ target }) => entryFor(surfaces, target));
  const violations: Violation[] = [];
  for (const [path, entry] of surfaces) {
    const report = (why: string) =>
      violations.push({ file: entry.surface, imports: entry.key, why });
    const uses = importsByEntry.get(entry);
    if (!(await stat(join(root, path.replace(/\*$/, ''))).catch(() => undefined))) {
      report('this does not exist: correct or remove the entry');
    } else if (uses === undefined) {
      report('no feature imports this: remove the entry');
    } else {
      const used = new Set(uses.flatMap(({ statement }) => namesIn(statement) ?? []));
      for (const name of entry.only ?? [])
        if (!used.has(name)) report(`no feature imports ${name}: remove the name from "only"`);
    }
  }
  return violations;
}

function entryFor(surfaces: Surfaces, target: string): Entry | undefined {
  return surfaces.get(target) ?? surfaces.get(`${dirname(target)}/*`);
}

/** The exports that a statement names; undefined for `import()`, `import * as` and `export *`. */
function namesIn(statement: string): string[] | undefined {
  const list = /^\s*(?:import|export)(?: type)? \{([^}]*)\}/.exec(statement)?.[1];
  const items = list?.replace(/\/\*.*?\*\/|\/\/[^\n]*/gs, '').split(',');
  return items?.flatMap((item) => /^\s*(?:type )?([\w$]+)/.exec(item)?.[1] ?? []);
}
