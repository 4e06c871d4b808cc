/** The files, folders and links of a commit. Paths are looked up in memory, and so reach no file of the node. Pure. */

import { CheckoutError } from './checkout-error.ts';

type Content =
  | { readonly kind: 'file' | 'link'; readonly content: Buffer }
  | { readonly kind: 'folder' | 'submodule' };

export type Folder = {
  readonly kind: 'folder';
  /** The real path, which passes through no link. */
  readonly path: string;
  readonly parent: Folder | undefined;
  readonly children: Map<string, Entry>;
};
export type File = { readonly kind: 'file'; readonly path: string; readonly content: Buffer };
type Link = { readonly kind: 'link'; readonly path: string; readonly content: Buffer };
type Entry = Folder | File | Link | { readonly kind: 'submodule'; readonly path: string };

/** The length limit of a path, and of a link's target. */
export const PATH_BYTES_MAX = 1024;
/** How many links may be followed in the lookup of one path. */
const LINKS_MAX = 8;

export class Entries {
  readonly #root: Folder = { kind: 'folder', path: '.', parent: undefined, children: new Map() };
  readonly #folders = new Map([['', this.#root]]);
  /** The paths of all links. */
  readonly links: string[] = [];

  /**
   * Adds an entry. A folder must be added before its content. Throws InvalidContent for a path that
   * git would not check out.
   */
  add(path: string, content: Content): void {
    const slash = path.lastIndexOf('/');
    const [parent, name] = [this.#folders.get(path.slice(0, slash + 1)), path.slice(slash + 1)];
    const isValid = !/^(\.{0,2}|\.git)$/i.test(name) && Buffer.byteLength(path) <= PATH_BYTES_MAX;
    if (!parent || !isValid || parent.children.has(name))
      throw invalid(`the commit has an invalid or overlong path: ${path}`, 'remove or rename it');
    if (content.kind === 'link') this.links.push(path);
    if (content.kind !== 'folder') {
      parent.children.set(name, { ...content, path } as Entry);
      return;
    }
    const folder: Folder = { kind: 'folder', path, parent, children: new Map() };
    parent.children.set(name, folder);
    this.#folders.set(`${path}/`, folder);
  }

  /**
   * Follows links. Undefined if there is no such path; throws InvalidContent for a submodule, a broken
   * link, and a path or link that leads out of the repository.
   */
  find(path: string): Folder | File | undefined {
    let links = 0;
    const walk = (start: Folder, way: string, blamed: string): Folder | File | undefined => {
      if (way.startsWith('/')) throw leadsOut(blamed);
      let at: Folder | File = start;
      for (const name of way.split('/')) {
        if (at.kind !== 'folder') return undefined;
        if (name === '' || name === '.') continue;
        const next: Entry | undefined = name === '..' ? at.parent : at.children.get(name);
        if (!next && name === '..') throw leadsOut(blamed);
        if (!next) return undefined;
        if (next.kind === 'submodule')
          throw invalid(
            `${next.path} is a submodule, and those are not fetched`,
            'commit its files, or follow it with a GitRepository of its own',
          );
        at = next.kind === 'link' ? follow(at, next) : next;
      }
      return at;
    };
    const follow = (folder: Folder, { path: link, content }: Link): Folder | File => {
      const isShort = ++links <= LINKS_MAX && content.length <= PATH_BYTES_MAX;
      const target = isShort ? walk(folder, String(content), `the link ${link}`) : undefined;
      if (target) return target;
      throw invalid(`the link ${link} leads nowhere, or in a circle`, 'correct or remove it');
    };
    return walk(this.#root, path, path);
  }

  /** As `find`, but returns the error. */
  tryFind(path: string): Folder | File | CheckoutError | undefined {
    try {
      return this.find(path);
    } catch (error) {
      if (error instanceof CheckoutError) return error;
      throw error;
    }
  }
}

const invalid = (problem: string, remedy: string): CheckoutError =>
  new CheckoutError('InvalidContent', problem, remedy);

const leadsOut = (what: string): CheckoutError =>
  invalid(`${what} leads out of the repository`, 'use a relative path to one of its own files');
