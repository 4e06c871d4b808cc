/** `skein kubeconfig --file`: a kubeconfig that others of its kind may be in already, and that nobody else may read. */

import { randomUUID } from 'node:crypto';
import { mkdir, open, readFile, realpath, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { parse, stringify } from 'yaml';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { KUBERNETES_YAML } from '../lib/kubernetes-yaml.ts';

type Entry = { readonly name?: unknown };
type Kubeconfig = Readonly<Record<string, unknown>>;

const LISTS = ['clusters', 'users', 'contexts'] as const;

/**
 * Puts the kubeconfig `text` into the file at `path`, mode 0600: clusters, users and contexts of the same names are replaced, all others stay, and
 * its context becomes the current one. Rejects with config-invalid if the file holds something else, and leaves it as it is.
 */
export async function addToKubeconfig(path: string, text: string): Promise<void> {
  // A link leads to the file that is meant.
  const file = await realpath(path).catch(() => path);
  const present = await readFile(file, 'utf8').catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
    throw error;
  });
  const merged = present.trim() === '' ? text : mergedText(path, present, text);
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  const temporary = `${file}.${randomUUID()}`;
  try {
    const handle = await open(temporary, 'wx', 0o600);
    try {
      await handle.writeFile(merged);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await rename(temporary, file);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

function mergedText(path: string, present: string, text: string): string {
  const old = kubeconfigIn(path, present);
  const added = parse(text, { schema: KUBERNETES_YAML }) as Kubeconfig;
  const lists = LISTS.map((name) => {
    const fresh = entriesOf(added, name);
    const names = new Set(fresh.map((entry) => entry.name));
    const others = entriesOf(old, name).filter((entry) => !names.has(entry.name));
    return [name, [...others, ...fresh]] as const;
  });
  const current = { 'current-context': added['current-context'] };
  return stringify(
    { ...old, ...Object.fromEntries(lists), ...current },
    { schema: KUBERNETES_YAML, lineWidth: 0 },
  );
}

function kubeconfigIn(path: string, text: string): Kubeconfig {
  const why = 'holds something else than a kubeconfig; choose another file';
  try {
    const found = parse(text, { schema: KUBERNETES_YAML }) as Kubeconfig | null;
    if (found?.['kind'] === 'Config') return found;
  } catch (error) {
    throw new SkeinError('config-invalid', `${path} ${why}: ${messageOf(error)}`);
  }
  throw new SkeinError('config-invalid', `${path} ${why}`);
}

function entriesOf(config: Kubeconfig, name: (typeof LISTS)[number]): readonly Entry[] {
  const list = config[name];
  return Array.isArray(list) ? list : [];
}
