/**
 * An object that any source drops may have moved to a repository whose next poll is hours away. So
 * such repositories are polled early, and say in `status.polledAfter` that they were. The source
 * prunes the object only then (see `PruneDelay`).
 */

import type { Reader } from '../../../../agents/common/manifests/kept.ts';
import { writersOf } from '../../../../agents/common/manifests/source-rights.ts';
import type { SourceChange } from '../../../../agents/common/manifests/source-watch.ts';
import { sourcesIn, stampOf } from '../../../../agents/common/manifests/sources.ts';

type Drop = { readonly stamp: string; readonly keys: readonly string[] };

/** A source whose stamp is displaced by so many later ones waits out the longest delay instead. */
const STAMPS_MAX = 32;

export class HeirPolls {
  /** By the title of the source: the drops for which no poll was asked yet, and the stamps of others. */
  readonly #unasked = new Map<string, Drop>();
  readonly #asked = new Map<string, string>();

  /** The stamps that a poll answers if it begins now. */
  get stamps(): string[] {
    return [...this.#asked.values()];
  }

  /** Returns true if `takeHeirs` should be called after the delay. */
  note({ source, dropped }: SourceChange): boolean {
    const { title } = source;
    const stamp = stampOf(source);
    if (dropped.length === 0 && this.#asked.get(title) === stamp) return false;
    this.#asked.delete(title);
    const keys = [...(this.#unasked.get(title)?.keys ?? []), ...dropped];
    if (keys.length > 0) this.#unasked.set(title, { stamp, keys });
    return keys.length > 0;
  }

  /** Returns the GitRepositories, as `namespace/name`, that may write a dropped object. */
  async takeHeirs(reader: Reader): Promise<string[]> {
    const keys = [...this.#unasked.values()].flatMap((drop) => drop.keys);
    for (const [title, { stamp }] of this.#unasked) this.#asked.set(title, stamp);
    this.#unasked.clear();
    for (const title of [...this.#asked.keys()].slice(0, -STAMPS_MAX)) this.#asked.delete(title);
    const repositories = sourcesIn(reader.objectApi).filter(({ kind }) => kind === 'git');
    return Array.fromAsync(writersOf(reader, repositories, keys), ({ name }) => name);
  }
}
