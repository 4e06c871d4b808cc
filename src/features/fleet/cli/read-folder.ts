/** Reads what `skein fleet apply` is given: manifests, a kustomization or a chart. */

import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { decodeText } from '../../../lib/decode-text.ts';
import { messageOf } from '../../../lib/errors.ts';
import { UNPACKED_BYTES_MAX } from '../kinds/bundle-content.ts';
import {
  buildKustomization,
  isKustomization,
  isManifest,
  objectKeysOf,
} from '../wiring/bundle-preview.ts';
import { invalid } from './bundle-api.ts';
import { parseSettings, type SettingsFile } from './bundle-settings.ts';
import { chartNameOf, checkChart, ignoredBy, isArchive, packChart } from './pack-chart.ts';
import { withholdSettings } from './withhold-settings.ts';

export type Folder = {
  /** By file name, decoded. */
  readonly manifests: ReadonlyMap<string, string>;
  readonly chart?: Buffer;
  /** The copies of settings that were found in the chart, and left out. */
  readonly withheld?: readonly string[];
  /** The files that begin as manifests do, and were left out for their extension. */
  readonly misnamed?: readonly string[];
  readonly settings: SettingsFile;
};

const SETTINGS = /^fleet\.ya?ml$/i;
const CHART = 'Chart.yaml';
const IGNORE = '.helmignore';
const MANIFEST_OR_BACKUP = /\.(ya?ml|json)\b/i;
const MANIFEST_START = /^[\s{"]*(apiVersion|kind)"?:/;
const ENTRIES_MAX = 4096;

/** `root` may also be one manifest or a chart's archive. Rejects with config-invalid, naming the file. */
export async function readFolder(root: string, valuesFiles: readonly string[]): Promise<Folder> {
  if (!(await naming(root, () => stat(root))).isDirectory())
    return { ...(await readSingle(root)), settings: {} };
  const top = await naming(root, () => readdir(root));
  const [own, second] = top.filter((name) => SETTINGS.test(name));
  if (second) throw invalid(`${root} has both ${own} and ${second}; keep one`);
  const settings = own ? await readUserFile(join(root, own), parseSettings) : {};
  // The settings have the values of all sites, and so must reach none.
  const isSetting = (name: string) =>
    name === own || valuesFiles.some((path) => resolve(path) === resolve(root, name));
  const kustomization = top.find(isKustomization);
  if (kustomization) {
    const built = await naming(join(root, kustomization), () => buildKustomization(resolve(root)));
    return { settings, manifests: await checkManifests(root, new Map([[kustomization, built]])) };
  }
  if (top.includes(CHART)) {
    const isIgnored = top.includes(IGNORE)
      ? await readUserFile(join(root, IGNORE), ignoredBy)
      : () => false;
    const names = await listFiles(
      root,
      (name, isFolder) => (isSetting(name) && name !== 'values.yaml') || isIgnored(name, isFolder),
    );
    await readUserFile(join(root, CHART), (bytes) => checkChart(bytes, names));
    const chart = await packChart(await readAll(root, names));
    return {
      settings,
      manifests: new Map(),
      ...(await naming(root, () => withholdSettings(chart))),
    };
  }
  const names = await listFiles(root, isSetting);
  const nested = names.find((name) => isKustomization(name) || basename(name) === CHART);
  if (nested)
    throw invalid(
      `${join(root, nested)}: a Bundle is one kustomization, one chart or plain manifests; give the folder of the one to apply`,
    );
  const skip = names.find((name) => name.endsWith('.skip'));
  if (skip)
    throw invalid(`${join(root, skip)}: a part of a Bundle cannot be paused; remove this file`);
  return {
    settings,
    manifests: await checkManifests(root, await readAll(root, names.filter(isManifest))),
    misnamed: await findMisnamed(root, names),
  };
}

async function findMisnamed(root: string, names: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const name of names.filter((one) => !MANIFEST_OR_BACKUP.test(basename(one)))) {
    const text = await readUserFile(join(root, name), decodeText).catch(() => '');
    if (MANIFEST_START.test(text.replace(/^(#|---).*/gm, ''))) found.push(name);
  }
  return found;
}

/** Rejects with config-invalid, naming the file, also if `parse` throws. */
export function readUserFile<T>(path: string, parse: (bytes: Buffer) => T): Promise<T> {
  return naming(path, async () => {
    if ((await stat(path)).size > UNPACKED_BYTES_MAX)
      throw new Error(`a Bundle holds at most ${UNPACKED_BYTES_MAX} bytes`);
    return parse(await readFile(path));
  });
}

async function readSingle(path: string): Promise<Omit<Folder, 'settings'>> {
  const [root, name] = [dirname(path), basename(path)];
  if (isArchive(name)) {
    const chart = await readUserFile(path, (bytes) => bytes);
    await naming(path, () => chartNameOf(chart));
    return { manifests: new Map(), ...(await naming(path, () => withholdSettings(chart))) };
  }
  if (isKustomization(name) || name === CHART || SETTINGS.test(name))
    throw invalid(`${path}: give its folder instead`);
  return { manifests: await checkManifests(root, await readAll(root, [name])) };
}

async function checkManifests(
  root: string,
  files: ReadonlyMap<string, Buffer>,
): Promise<Map<string, string>> {
  const places = new Map<string, string>();
  for (const [name, bytes] of files) {
    const path = join(root, name);
    for (const key of await naming(path, () => objectKeysOf(bytes))) {
      if (places.has(key)) throw invalid(`${path}: ${key} is also in ${places.get(key)}; keep one`);
      places.set(key, name);
    }
  }
  if (places.size === 0)
    throw invalid(
      `${root} has no objects in .yaml, .yml or .json files; to remove a Bundle, use "kubectl delete bundle"`,
    );
  return new Map(files.entries().map(([name, bytes]) => [name, decodeText(bytes)]));
}

async function readAll(root: string, names: readonly string[]): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>();
  let size = 0;
  for (const name of names) {
    const bytes = await readUserFile(join(root, name), (all) => all);
    size += bytes.length;
    if (size > UNPACKED_BYTES_MAX)
      throw invalid(`${root} has more than ${UNPACKED_BYTES_MAX} bytes; split it`);
    files.set(name, bytes);
  }
  return files;
}

/** Sorted, and without hidden ones. A broken link is an error: its objects would be deleted. */
async function listFiles(
  root: string,
  omits: (name: string, isFolder: boolean) => boolean,
): Promise<string[]> {
  const files: string[] = [];
  // By real path, since links may form a cycle.
  const folders = new Map([[await realpath(root), '']]);
  for (const [real, folder] of folders) {
    const entries = await naming(join(root, folder), () => readdir(real));
    for (const entry of entries.filter((one) => !one.startsWith('.')).sort()) {
      if (files.length + folders.size > ENTRIES_MAX)
        throw invalid(`${root} has more than ${ENTRIES_MAX} entries`);
      const name = join(folder, entry);
      const target = await naming(join(root, name), () => realpath(join(real, entry)));
      const stats = await stat(target);
      if (omits(name, stats.isDirectory())) continue;
      if (stats.isDirectory() && !folders.has(target)) folders.set(target, name);
      if (stats.isFile()) files.push(name);
    }
  }
  return files.sort();
}

async function naming<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw invalid(`${path}: ${messageOf(error).replace(/^E[A-Z]+: (.*?), \w+(?: '.*')?$/s, '$1')}`);
  }
}
