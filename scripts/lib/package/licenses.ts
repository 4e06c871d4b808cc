/** Collects the licences of the libraries that a package contains. */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

export type Library = {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
};

type Manifest = Library & {
  readonly author?: string | { readonly name: string };
};

const PACKAGE_FOLDER = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const LICENSE_FILE = /^(licen[cs]e|copying|notice)/i;
const TITLE = /^==== (\S+) (\S+) \((.*?)\)(?=, by |$)/gm;
const UNNAMED = 'see below';

/** Returns name, licence and notices of each package that one of `paths` (from `root`) lies in. */
export async function licensesOf(root: string, paths: readonly string[]): Promise<string> {
  const folders = new Set(paths.flatMap((path) => PACKAGE_FOLDER.exec(path)?.[0] ?? []));
  const sections = await Promise.all([...folders].map((folder) => section(join(root, folder))));
  return [...new Set(sections)].sort().join('\n');
}

/** Parses a text that `licensesOf` produced, and returns each package in it once. */
export function librariesIn(licenses: string): Library[] {
  const titles = new Map([...licenses.matchAll(TITLE)].map((title) => [title[0], title]));
  return [...titles.values()].map(([, name = '', version = '', license = '']) => ({
    name,
    version,
    ...(license !== UNNAMED && { license }),
  }));
}

async function section(folder: string): Promise<string> {
  const read = (file: string): Promise<string> => readFile(join(folder, file), 'utf8');
  const { name, version, license, author } = JSON.parse(await read('package.json')) as Manifest;
  const files = (await readdir(folder)).filter((file) => LICENSE_FILE.test(file)).sort();
  if (!license && files.length === 0) throw new Error(`${folder} names no licence`);
  const by = author ? `, by ${typeof author === 'string' ? author : author.name}` : '';
  const texts = await Promise.all(files.map(read));
  const title = `==== ${name} ${version} (${license ?? UNNAMED})${by}`;
  return `${[title, ...texts.map((text) => text.replaceAll('\r', '').trim())].join('\n\n')}\n`;
}
