/**
 * Finds the kustomizations of the folder and their inputs, which kustomize cannot list. Absolute
 * paths here contain no symlinks, since kustomize resolves symlinks before it follows a `..`.
 */

import { createHash } from 'node:crypto';
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, relative, resolve } from 'node:path';
import { readYaml } from '../../../src/lib/read-yaml.ts';
import type { WatchedFile } from '../common/folder-watch.ts';
import {
  type FileContent,
  type FileReader,
  type FolderFile,
  KUSTOMIZATION,
  MANIFEST,
} from './folder-file.ts';

export type Kustomizations = {
  readonly kustomizations: readonly Omit<FolderFile, 'skipped'>[];
  /** The manifest files that the kustomizations use or contain. */
  readonly inputs: readonly Omit<FolderFile, 'skipped'>[];
  /** The files that belong to no kustomization. */
  readonly others: readonly WatchedFile[];
  readonly hasUnwatchedInputs: boolean;
};

type Inputs = {
  /** The kustomization's own directory, and those of its bases. */
  readonly directories: Set<string>;
  readonly files: Map<string, FileContent>;
  /** All paths that its kustomization files name, whether they exist or not. */
  readonly named: Set<string>;
};

type Found = Inputs & { readonly path: string; readonly directory: string };

export const KUSTOMIZATION_NAMES = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];
/** The fields, at any depth, whose values may be paths. */
const PATH_FIELDS: ReadonlySet<string> = new Set([
  ...['resources', 'bases', 'components', 'crds', 'configurations', 'generators', 'transformers'],
  ...['validators', 'patches', 'patchesStrategicMerge', 'path', 'files', 'envs', 'env'],
]);
const COMPONENT = /^kind: *["']?Component\b/m;
/** A larger kustomization file is not parsed, since the parser would block the event loop. */
const PARSED_BYTES_MAX = 64 * 1024;
const PATHS_MAX = 4096;
const SPACE = 0x20;

/** Rejects if a folder vanishes meanwhile, or a limit is exceeded. */
export async function findKustomizations(
  root: string,
  listed: readonly WatchedFile[],
  reader: FileReader,
): Promise<Kustomizations> {
  const placed = new Map<string, WatchedFile>();
  for (const file of listed)
    placed.set(
      resolve(await realpath(resolve(root, dirname(file.path))), basename(file.path)),
      file,
    );
  const all: Found[] = [];
  for (const [real, { path }] of placed) {
    const directory = dirname(real);
    if (!KUSTOMIZATION.test(path) || all.some((one) => one.directory === directory)) continue;
    all.push({ path, directory, ...(await inputsOf(directory, placed, reader)) });
  }
  const covers = (one: Found, other: Found) =>
    one.directories.has(other.directory) || isBelow(other.directory, one.directory);
  const owns = (one: Found, real: string, path: string) =>
    one.files.has(real) || path.startsWith(one.path.slice(0, -basename(one.path).length));
  const buildable = all.filter(
    (one) => !COMPONENT.test(String(one.files.get(fileOf(one))?.content)),
  );
  const ownersOf = (real: string, path: string) =>
    buildable.filter((one) => owns(one, real, path)).map((one) => one.path);
  const kustomizations = buildable.map((one) => {
    const { path } = one;
    // Kustomizations that use each other do not count as parts of each other. They are built, so
    // that kustomize reports the cycle.
    const user = all.find((other) => covers(other, one) && !covers(one, other));
    const inputOf = ownersOf(fileOf(one), path);
    return { path, inputOf, ...summarize(one, placed), ...(user && { partOf: user.path }) };
  });
  const inputs: Omit<FolderFile, 'skipped'>[] = [];
  const others: WatchedFile[] = [];
  for (const [real, { path, stats }] of placed) {
    const inputOf = ownersOf(real, path);
    if (!all.some((one) => owns(one, real, path))) others.push({ path, stats });
    else if (inputOf.length > 0 && MANIFEST.test(path) && !KUSTOMIZATION.test(path))
      inputs.push({ path, inputOf, ...(await reader.read(real, stats)) });
  }
  const watched = new Set(placed.keys().map((real) => dirname(real)));
  const hasUnwatchedInputs = all.some(({ files }) =>
    files.keys().some((real) => !watched.has(dirname(real))),
  );
  return { kustomizations, inputs, others, hasUnwatchedInputs };
}

const fileOf = ({ directory, path }: Found): string => resolve(directory, basename(path));

/**
 * The inputs of a kustomization: every path that it or its bases name, and all other files in their
 * folders, since a transformer may in turn name those.
 */
async function inputsOf(
  directory: string,
  placed: ReadonlyMap<string, WatchedFile>,
  reader: FileReader,
): Promise<Inputs> {
  const inputs: Inputs = { directories: new Set(), files: new Map(), named: new Set([directory]) };
  const { directories, files, named } = inputs;
  for (const path of named) {
    if (named.size > PATHS_MAX) throw new Error(`${directory} names more than ${PATHS_MAX} paths`);
    const stats = await stat(path).catch(() => undefined);
    if (stats?.isDirectory()) {
      const real = await realpath(path);
      for (const name of KUSTOMIZATION_NAMES) named.add(resolve(real, name));
    }
    if (!stats?.isFile()) continue;
    const file = await reader.read(path, stats);
    files.set(path, file);
    if (!KUSTOMIZATION.test(path)) continue;
    directories.add(dirname(path));
    for (const name of pathsIn(file.content)) named.add(resolve(dirname(path), name));
  }
  for (const [path, { stats }] of placed) {
    if (!path.endsWith('.skip') && directories.values().some((one) => isBelow(path, one)))
      files.set(path, await reader.read(path, stats));
  }
  return inputs;
}

/**
 * The paths that a kustomization file names. If it cannot be parsed, the paths of its bases are
 * guessed from the text, so that the bases are not applied in its place.
 */
export function pathsIn(content: Buffer | Error): string[] {
  if (content instanceof Error) return [];
  const guessed = () => content.toString().match(/\.\.\/[^\s"',\]]+/g) ?? [];
  const collect = (value: unknown, field: string): string[] => {
    if (Array.isArray(value)) return value.flatMap((item) => collect(item, field));
    if (typeof value !== 'string')
      return Object.entries(value ?? {}).flatMap(([key, item]) => collect(item, key));
    if (!PATH_FIELDS.has(field)) return [];
    return [field === 'files' ? value.slice(value.indexOf('=') + 1) : value];
  };
  if (content.length > PARSED_BYTES_MAX) return guessed();
  try {
    return collect(readYaml(content, { scalars: 'text' }), '');
  } catch {
    return guessed();
  }
}

function summarize({ directory, files, named }: Found, placed: ReadonlyMap<string, WatchedFile>) {
  const hash = createHash('sha256');
  let modified = '';
  let content: FolderFile['content'] = { directory };
  for (const [path, file] of files) {
    const name = relative(directory, path);
    hash.update(`${name}\0${file.checksum}\0`);
    if (file.modified > modified) modified = file.modified;
    if (!named.has(path)) continue;
    if (placed.has(`${path}.skip`) && !KUSTOMIZATION.test(path))
      content = new Error(
        `${name}.skip cannot pause a part of a kustomization; remove it, or pause the whole`,
      );
    // A full disk can leave an empty file. kustomize would accept it, and the file's objects would
    // be pruned.
    const isEmpty = Buffer.isBuffer(file.content) && file.content.every((byte) => byte <= SPACE);
    if (isEmpty && MANIFEST.test(path))
      content = new Error(`${name} is empty; to delete its objects, leave a comment in it`);
  }
  return { checksum: hash.digest('hex'), modified, content };
}

const isBelow = (path: string, directory: string): boolean => path.startsWith(`${directory}/`);
