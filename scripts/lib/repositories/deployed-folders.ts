/**
 * Chooses the folders that people deploy from a repository. It shares no code with the product's
 * reader, so that a change of the reader cannot change the sample. Pure.
 */

import { hash } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import { parseAllDocuments } from 'yaml';

/** The content of each file, by its path. */
export type Files = ReadonlyMap<string, Buffer>;

type Document = {
  readonly apiVersion?: unknown;
  readonly kind?: unknown;
  readonly spec?: { path?: unknown; source?: { path?: unknown }; sources?: { path?: unknown }[] };
  readonly resources?: unknown;
  readonly bases?: unknown;
  readonly components?: unknown;
};

const SAMPLE_MAX = 100;
const KUSTOMIZATION = /^(kustomization\.ya?ml|Kustomization)$/;

/** Returns a sorted sample, and the number of folders from which it was taken. */
export function deployedFolders(files: Files): { folders: string[]; total: number } {
  const named = namedFolders(files);
  const all = [...new Set(named.length > 0 ? named : unusedFolders(files))];
  const rank = (folder: string) => hash('sha256', folder);
  const sample = all.sort((one, other) => (rank(one) < rank(other) ? -1 : 1)).slice(0, SAMPLE_MAX);
  return { folders: sample.sort(), total: all.length };
}

/** The folders that have a `fleet.yaml`, or that an object of Flux or Argo CD names. */
function namedFolders(files: Files): string[] {
  const paths = [...files.keys()];
  const exists = (folder: string) => paths.some((path) => path.startsWith(`${folder}/`));
  return [...files].flatMap(([path, content]) => {
    if (!/\.ya?ml$/.test(path)) return [];
    if (/^fleet\.ya?ml$/.test(basename(path)) && !/^kind:/m.test(String(content)))
      return [dirname(path)];
    if (!/kustomize\.toolkit\.fluxcd\.io\/v|argoproj\.io\/v/.test(String(content))) return [];
    return documentsOf(content)
      .flatMap(({ apiVersion, kind, spec }) => {
        if (kind === 'Kustomization' && String(apiVersion).includes('fluxcd')) return [spec?.path];
        if (kind !== 'Application') return [];
        return [spec?.source, spec?.sources].flat().map((source) => source?.path);
      })
      .flatMap((one) => (typeof one === 'string' ? join('.', one, '.') : []))
      .filter(exists);
  });
}

/**
 * Returns the folders of kustomizations and charts that no other kustomization or chart includes.
 * Kustomize Components are left out.
 */
function unusedFolders(files: Files): string[] {
  const used = new Set<string>();
  const folders: string[] = [];
  for (const [path, content] of files) {
    const folder = dirname(path);
    const isSubchart = files.has(join(folder, '../../Chart.yaml'));
    if (basename(path) === 'Chart.yaml' && !isSubchart) folders.push(folder);
    if (!KUSTOMIZATION.test(basename(path))) continue;
    const [{ kind, resources, bases, components } = {}] = documentsOf(content);
    if (kind !== 'Component') folders.push(folder);
    for (const one of [resources, bases, components].flat())
      if (typeof one === 'string') used.add(join(folder, one, '.'));
  }
  return folders.filter((folder) => !used.has(folder));
}

function documentsOf(content: Buffer): Document[] {
  return parseAllDocuments(String(content), { logLevel: 'silent' }).flatMap((document) =>
    document.errors.length > 0 ? [] : [document.toJS({ maxAliasCount: -1 }) ?? {}],
  );
}
