/**
 * What a node remembers about spare images across restarts: the names that the leader wants it to
 * keep, and the copies that it has fetched for them and that no pod has used yet.
 */

import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { writePrivateFile } from '../../../../src/lib/private-file.ts';
import { canonicalName } from '../../../../src/resources/core/pod/image-name.ts';
import { isNamed } from './names.ts';
import type { StoredImage } from './store.ts';

/** Stands for the pods of a namespace that name these `imagePullSecrets`. */
export type ImageUser = { readonly namespace: string; readonly pullSecrets: readonly string[] };

export type SpareCopy = {
  readonly name: string;
  /** The `configId`. Absent during a pull, when the copy is whichever image has the name. */
  readonly id?: string;
  /** The pods that may use the copy without asking its registry. Absent for a sideloaded image. */
  readonly users?: readonly ImageUser[];
  /** True if the source was pinned. The copy gets the pin once a pod uses it. */
  readonly inheritsPin?: boolean;
};

export type Spares = { readonly wanted: readonly string[]; readonly copies: readonly SpareCopy[] };

const NONE: Spares = { wanted: [], copies: [] };

export class SpareRecords {
  readonly #path: string;
  #spares: Spares | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
  }

  /** Rejects if the file exists and cannot be read. */
  async read(): Promise<Spares> {
    return this.#spares ?? this.#change((spares) => spares);
  }

  async copiesOf(image: StoredImage): Promise<readonly SpareCopy[]> {
    return (await this.read()).copies.filter((copy) => isCopyOf(copy, image));
  }

  async want(names: readonly string[]): Promise<void> {
    await this.#change((spares) => ({ ...spares, wanted: [...new Set(names)].sort() }));
  }

  /** Resolves when the edit is durable. */
  async edit(edit: (copies: readonly SpareCopy[]) => readonly SpareCopy[]): Promise<void> {
    await this.#change((spares) => ({ ...spares, copies: edit(spares.copies) }));
  }

  /** Applies changes one at a time. The records in memory change only after the file is written. */
  #change(edit: (spares: Spares) => Spares): Promise<Spares> {
    const work = async () => {
      this.#spares ??= await this.#load();
      const next = edit(this.#spares);
      const text = JSON.stringify(next);
      if (text !== JSON.stringify(this.#spares)) {
        await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
        await writePrivateFile(this.#path, text);
      }
      this.#spares = next;
      return next;
    };
    const done = this.#last.then(work, work);
    this.#last = done;
    return done;
  }

  async #load(): Promise<Spares> {
    const text = await readFile(this.#path, 'utf8').catch(ifMissing(''));
    try {
      return { ...NONE, ...(JSON.parse(text) as Spares) };
    } catch {
      return NONE;
    }
  }
}

export function isCopyOf({ id, name }: SpareCopy, image: StoredImage): boolean {
  return id === undefined ? isNamed(image, new Set([canonicalName(name)])) : id === image.configId;
}

/** True if the user has the credentials of a user for whom the copy was made. */
export function mayUse({ users }: SpareCopy, { namespace, pullSecrets }: ImageUser): boolean {
  const hasCredentialsOf = (other: ImageUser) =>
    other.namespace === namespace && other.pullSecrets.every((one) => pullSecrets.includes(one));
  return users?.some(hasCredentialsOf) ?? true;
}
