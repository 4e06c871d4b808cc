/** Reads a folder of plain manifests, with the folders that replace and patch its files. */

import { basename, dirname, join } from 'node:path';
import { SKIP } from '../../../../agents/common/manifests/read/file-names.ts';
import { applyJsonPatch } from '../../../api/patch/json-patch.ts';
import { applyMergePatch } from '../../../api/patch/merge-patch.ts';
import { applyStrategicMerge } from '../../../api/patch/strategic-merge.ts';
import { decodeText } from '../../../lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { isRecord } from '../../../lib/is-record.ts';
import { readYaml } from '../../../lib/read-yaml.ts';
import {
  beginsAsManifest,
  builtInKindOf,
  checkManifests,
  isKustomization,
  isManifest,
  objectsOf,
  withoutComments,
} from './check-manifests.ts';
import {
  entriesOf,
  type FileTree,
  invalid,
  listFiles,
  naming,
  type Omits,
  parseFile,
  readFiles,
} from './file-tree.ts';
import { isBundleFolder } from './find-bundles.ts';
import { CHART } from './pack-chart.ts';
import { OVERLAYS } from './plan.ts';

/** A Bundle's folder, and the rules by which it is read. */
export type Source = {
  readonly tree: FileTree;
  readonly root: string;
  readonly isRancher: boolean;
  /** True if some recipe names patches or a kustomization, which are usually in `overlays/`. */
  readonly usesOverlays: boolean;
  /** Says which files and folders to leave out. It takes a path relative to `root`. */
  readonly omits: Omits;
  warn(text: string): void;
  /** Called for each folder that is left out because it is a Bundle of its own. */
  onNested(folder: string): void;
};

/** The folder is not meant to be applied by itself, e.g. its subfolders are kustomizations. */
export class NothingToApply extends SkeinError {
  constructor(message: string) {
    super('config-invalid', message);
  }
}

const PATCH = '_patch.';
/**
 * Names of manifests and their backups, for which no warning about a wrong extension is given.
 * `.yaml.txt` is not matched: Notepad appends `.txt` to what was meant as a manifest.
 */
const MANIFEST_OR_BACKUP = /\.(ya?ml|json)\b(?!\.txt$)/i;
/**
 * Tells manifests from other YAML files. `apiVersion` counts too, so that a misspelt `kind` causes
 * an error. Otherwise the file would be left out, and its object deleted.
 */
const OBJECT_FIELD = /\bkind["']?\s*:|^["']?apiVersion["']?\s*:/m;

/** Returns the manifests by their paths relative to the folder. Rejects with config-invalid. */
export async function readManifests(
  source: Source,
  patches: readonly string[],
): Promise<Map<string, Buffer>> {
  const { tree, root, isRancher, warn } = source;
  const listed = await listFiles(
    tree,
    root,
    async (name, isFolder) =>
      (await source.omits(name, isFolder)) || (isFolder && (await isApart(source, name))),
  );
  refusePaused(root, listed);
  const built = await buildAsFlux(source, listed);
  const builtFolders = [...built.keys()].map((name) => `${dirname(name)}/`);
  const names = listed.filter((name) => !builtFolders.some((folder) => name.startsWith(folder)));
  const files = await readFiles(tree, root, names.filter(isManifest));
  for (const folder of patches) await overlay(files, source, folder);
  for (const [name, bytes] of isRancher ? files : []) {
    const text = withoutComments(decodeText(bytes));
    if (name.startsWith('templates/') && text.includes('{{'))
      throw invalid(`${join(root, name)} is a template; add a Chart.yaml beside fleet.yaml`);
    if (text.trim() === '' || OBJECT_FIELD.test(text)) continue;
    warn(`${name} is left out, since it holds no object`);
    files.delete(name);
  }
  const nested = [...(isRancher ? files.keys() : names)].find(
    (name) => isKustomization(name) || basename(name) === CHART,
  );
  if (nested)
    throw new NothingToApply(
      `${join(root, nested)}: a Bundle is one kustomization, one chart or plain manifests; give the folder of the one to apply`,
    );
  // Rancher applies the files of kustomizations as they are, which works only if none is a patch.
  if (names.some(isKustomization))
    await checkManifests(root, files).catch((error: unknown) => {
      throw new NothingToApply(`${messageOf(error)}; to build a kustomization, set kustomize.dir`);
    });
  for (const [name, bytes] of files) await refuseForeign(join(root, name), bytes);
  for (const name of names.filter((one) => !MANIFEST_OR_BACKUP.test(basename(one))))
    await warnOfMisnamed(source, name);
  return new Map([...files, ...built]);
}

/** Throws if one of `names`, which are relative to `root`, would pause a file of the manifests folder. */
export function refusePaused(root: string, names: readonly string[]): void {
  const skip = names.find((name) => name.endsWith(SKIP));
  if (skip)
    throw invalid(`${join(root, skip)}: a part of a Bundle cannot be paused; remove this file`);
}

/**
 * Builds the outermost kustomizations among `names`, but only in a folder that Flux deploys so.
 * Elsewhere they may be overlays for different clusters, which must not all be applied.
 */
async function buildAsFlux(
  { tree, root, isRancher }: Source,
  names: readonly string[],
): Promise<Map<string, Buffer>> {
  const built = new Map<string, Buffer>();
  const all = names.filter(isKustomization);
  if (isRancher || all.length === 0 || !(await tree.isFluxPath(root))) return built;
  for (const name of all) {
    if (all.some((outer) => dirname(name).startsWith(`${dirname(outer)}/`))) continue;
    const path = join(root, name);
    built.set(name, await naming(path, () => tree.kustomize(dirname(path))));
  }
  return built;
}

/** Rejects if the file is not a manifest but the settings of another tool, e.g. `renovate.json`. */
async function refuseForeign(path: string, bytes: Buffer): Promise<void> {
  if (OBJECT_FIELD.test(withoutComments(decodeText(bytes)))) return;
  await objectsOf(bytes).catch((error: unknown) => {
    throw invalid(`${path}: ${messageOf(error)}; if it is no manifest, name it in .fleetignore`);
  });
}

/** True for a folder whose files are no manifests of this Bundle. */
async function isApart(source: Source, folder: string): Promise<boolean> {
  const { tree, root, isRancher } = source;
  if (isRancher && folder === OVERLAYS) {
    if (!source.usesOverlays)
      source.warn(
        `${folder} is left out, since fleet.yaml has fields of Rancher; to apply it, rename it`,
      );
    return true;
  }
  const entries = await entriesOf(tree, join(root, folder));
  const names = entries.map(({ name }) => name);
  if (await isBundleFolder(tree, join(root, folder), names)) source.onNested(folder);
  else if (isRancher && names.includes(CHART))
    source.warn(`${folder} is left out; to install that chart, name it in helm.chart`);
  else return false;
  return true;
}

/** A file replaces the one of its name or is added, an empty one removes it, and `a_patch.yaml` patches `a.yaml`. */
async function overlay(files: Map<string, Buffer>, source: Source, folder: string): Promise<void> {
  const { tree, omits } = source;
  const root = join(source.root, folder);
  const names = await listFiles(tree, root, (name, isFolder) =>
    omits(join(folder, name), isFolder),
  );
  const changes = await readFiles(tree, root, names.filter(isManifest));
  const isPatch = (name: string) => basename(name).includes(PATCH);
  for (const [name, bytes] of changes.entries().filter(([name]) => !isPatch(name))) {
    if (decodeText(bytes).trim() !== '') files.set(name, bytes);
    else if (!files.delete(name))
      source.warn(`${join(folder, name)} is empty, but there is no ${name} to remove`);
  }
  for (const [name, bytes] of changes.entries().filter(([name]) => isPatch(name))) {
    const target = join(dirname(name), basename(name).replace(PATCH, '.'));
    const before = files.get(target);
    if (before === undefined) throw invalid(`${join(root, name)}: there is no ${target} to patch`);
    const object = await naming(`${join(source.root, target)}, which ${name} patches`, () =>
      readYaml(before),
    );
    const after = await naming(join(root, name), () => patched(object, readYaml(bytes) ?? {}));
    files.set(target, Buffer.from(JSON.stringify(after)));
  }
}

/** A list is a JSON patch. A map is a strategic merge patch, or for a custom kind a merge patch. */
function patched(object: unknown, patch: unknown): unknown {
  if (!isRecord(object)) throw new Error('the file to patch holds no object');
  if (Array.isArray(patch)) return applyJsonPatch(object, patch);
  const schema = builtInKindOf(object)?.schema;
  return schema ? applyStrategicMerge(schema, object, patch) : applyMergePatch(object, patch);
}

async function warnOfMisnamed({ tree, root, warn }: Source, name: string): Promise<void> {
  if (name.endsWith('.jsonnet'))
    return warn(`${name} is left out: Skein runs no Jsonnet; put its output into a .json file`);
  const text = await parseFile(tree, join(root, name), decodeText).catch(() => '');
  if (beginsAsManifest(text))
    warn(`${name} is left out; to apply it, end its name in .yaml, .yml or .json`);
}
