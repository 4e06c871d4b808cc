/** Takes the results of one GitRepository's polls, and stores their folders for its keeper. */

import { ApiError, isTransient } from '../../../../client/errors.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import type { GitStatus, Snapshot } from '../../kinds/git-repository.ts';
import type { Fetch } from '../fetch/fetcher.ts';
import type { FolderStore, StoredFolder } from '../folder-store.ts';

export type Taken = {
  readonly changes: Pick<GitStatus, 'fetched' | 'fetchFailure'>;
  /** Defined if the folders cannot be stored. */
  readonly trouble?: Trouble;
};

export class Inbox {
  readonly #store: FolderStore;
  readonly #fetchAgain: () => void;
  /**
   * `#last` is the result of the last poll. `#unstored` is the result of the last poll that read a
   * commit, until that commit is in the status.
   */
  #last: Fetch | undefined;
  #unstored: (Fetch & { readonly kind: 'read' }) | undefined;
  /** The snapshots whose Secrets were found missing or damaged, by `contentOf`. */
  readonly #lost = new Set<string>();

  constructor(store: FolderStore, fetchAgain: () => void) {
    this.#store = store;
    this.#fetchAgain = fetchAgain;
  }

  /** The snapshot that a poll need not read again. */
  known({ fetched }: GitStatus = {}): Snapshot | undefined {
    const isLost = fetched && this.#lost.has(contentOf(fetched));
    return this.#unstored?.snapshot ?? (isLost ? undefined : fetched);
  }

  put(fetch: Fetch): void {
    this.#last = fetch;
    if (fetch.kind === 'read') this.#unstored = fetch;
  }

  /**
   * Stores the folders that were read with these `inputs`, and returns the changes to the status.
   * Until this leader has polled once, the status stays as it is.
   */
  async take(status: GitStatus, inputs: string): Promise<Taken> {
    const isCurrent = status.fetched?.inputs === inputs;
    if (status.fetched && !this.#store.has(status.fetched.folders)) this.#lose(status.fetched);
    const [last, read] = [this.#last, this.#unstored];
    if (last === undefined) return { changes: {} };
    if (last.inputs !== inputs) return { changes: { fetchFailure: undefined } };
    // If the server did not answer, keep the tip of the earlier failure: the commit that could not
    // be read is still the newest that is known.
    const tip = isCurrent ? status.fetchFailure?.tip : undefined;
    const fetchFailure = last.kind === 'failed' ? { tip, ...last.failure } : undefined;
    if (read?.inputs !== inputs) return { changes: { fetchFailure } };
    try {
      for (const folder of read.folders) await this.#store.put(folder);
    } catch (error) {
      if (!(error instanceof ApiError) || isTransient(error)) throw error;
      const message = `the commit cannot be stored: ${error.message}`;
      const remedy = 'make room for Secrets in this namespace';
      return { changes: { fetchFailure }, trouble: { reason: 'NotStored', message, remedy } };
    }
    this.#lost.clear();
    return { changes: { fetchFailure, fetched: read.snapshot } };
  }

  /**
   * Returns the snapshot's folders. If their Secrets are missing or damaged, it returns undefined
   * and asks for a new fetch.
   */
  async read(snapshot: Snapshot): Promise<StoredFolder[] | undefined> {
    const folders = await this.#store.read(snapshot.folders);
    if (folders === undefined) this.#lose(snapshot);
    return folders;
  }

  /** Deletes the stored folders that neither the written status nor a pending snapshot needs. */
  async sweep({ fetched, applied }: GitStatus): Promise<void> {
    if (this.#unstored?.snapshot === fetched) this.#unstored = undefined;
    const snapshots = [fetched, applied, this.#unstored?.snapshot];
    await this.#store.sweep(snapshots.flatMap((one) => one?.folders ?? []));
  }

  #lose(snapshot: Snapshot): void {
    if (this.#lost.has(contentOf(snapshot))) return;
    this.#lost.add(contentOf(snapshot));
    this.#fetchAgain();
  }
}

/**
 * Identifies a snapshot by its folders rather than its tip. After a change of the spec the same tip
 * gives other folders, so fetching it again does not bring back the applied ones.
 */
const contentOf = ({ folders }: Snapshot): string => folders.join();
