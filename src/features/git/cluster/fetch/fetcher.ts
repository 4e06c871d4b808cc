/** Polls the server of one GitRepository, and reads each new commit once. It writes nothing. */

import type { Client } from '../../../../client/types.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { Slots } from '../../../../lib/slots.ts';
import { CheckoutError } from '../../checkout/checkout-error.ts';
import type { Git, SecretData } from '../../checkout/types.ts';
import type { FetchFailure, GitRepository, Snapshot } from '../../kinds/git-repository.ts';
import type { PackedFolder } from '../folder-store.ts';
import { inputsOf, refOf, secretNamesOf, shortId } from '../source.ts';
import { readCommit } from './read-commit.ts';

export type FetcherComponents = {
  readonly client: Client;
  readonly git: Git;
  /** Limits the reading of folders, which takes a core and much memory. */
  readonly readers: Slots;
  readonly cacheFile: string;
};

/** The result of one poll. */
export type Fetch = { readonly inputs: string } & (
  | { readonly kind: 'unchanged' }
  | {
      readonly kind: 'read';
      readonly snapshot: Snapshot;
      readonly folders: readonly PackedFolder[];
    }
  | { readonly kind: 'failed'; readonly failure: FetchFailure; readonly mayPass: boolean }
);

export class Fetcher {
  readonly #components: FetcherComponents;
  /**
   * The failure of the last tip that could not be read, if it is not retryable. It is returned
   * again until the tip or the inputs change.
   */
  #refused: (Fetch & { readonly kind: 'failed' }) | undefined;

  constructor(components: FetcherComponents) {
    this.#components = components;
  }

  /** `known` is a snapshot whose folders need not be read again. */
  async poll(
    repository: GitRepository,
    known: Snapshot | undefined,
    signal: AbortSignal,
  ): Promise<Fetch> {
    const { client, git, readers, cacheFile } = this.#components;
    const inputs = inputsOf(repository, client.informer('Secret'));
    let tip: string | undefined;
    try {
      const [access, signers, ageKeys] = this.#secretsOf(repository);
      const remote = { url: repository.spec.url, ref: refOf(repository), access };
      tip = await git.resolve(remote, signal);
      if (known?.tip === tip && known.inputs === inputs) return { kind: 'unchanged', inputs };
      if (this.#refused?.failure.tip === tip && this.#refused.inputs === inputs)
        return this.#refused;
      const checkout = await git.checkOut({ remote, tip, cacheFile, signers, ageKeys }, signal);
      tip = checkout.tip;
      const { commit, subject, signer, tree } = checkout;
      const folders = await readers.run(() => readCommit(repository, tree, signal), signal);
      const snapshot = {
        tip,
        commit,
        inputs,
        ...(signer && { signer }),
        summary: `${shortId(commit)} ${subject}`,
        folders: folders.map(({ digest }) => digest),
      };
      return { kind: 'read', inputs, snapshot, folders };
    } catch (error) {
      signal.throwIfAborted();
      const { reason, message, retryable } =
        error instanceof CheckoutError
          ? error
          : new CheckoutError('GitFailed', messageOf(error), 'run on the leader: skein doctor');
      const failure = tip
        ? { reason, message: `${shortId(tip)} is not applied: ${message}`, tip }
        : { reason, message };
      const failed = { kind: 'failed', inputs, failure, mayPass: retryable } as const;
      if (tip && !retryable) this.#refused = failed;
      return failed;
    }
  }

  /**
   * Returns the data of the Secrets, in the order of `secretNamesOf`. A Secret that is named but
   * missing is an error. Treating it as not named would turn off the verification of signatures.
   */
  #secretsOf(repository: GitRepository): (SecretData | undefined)[] {
    const { namespace } = repository.metadata;
    return Object.entries(secretNamesOf(repository)).map(([field, name]) => {
      if (name === undefined) return undefined;
      const secret = this.#components.client.informer('Secret').get({ namespace, name });
      if (secret !== undefined) return secret.data ?? {};
      const problem = `the namespace ${namespace} has no Secret ${name}`;
      throw new CheckoutError('InvalidSecret', problem, `create it, or correct spec.${field}`);
    });
  }
}
