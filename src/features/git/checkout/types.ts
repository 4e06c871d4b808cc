/** What the rest of the feature asks of a repository, and what it gets. */

import type { FileTree } from '../../../../agents/common/manifests/read/file-tree.ts';
import type { SecretWords } from '../../../extension/secrecy/secret-words.ts';

/** A Secret's `data` as the API has it, in base64. */
export type SecretData = Readonly<Record<string, string>>;

export type Remote = {
  /** `https://`, `http://`, `ssh://` or `user@host:path`. */
  readonly url: string;
  readonly ref: { readonly kind: 'branch' | 'tag'; readonly name: string };
  /** Credentials, a CA and known hosts. Default: none. */
  readonly access?: SecretData | undefined;
};

export type CheckoutRequest = {
  readonly remote: Remote;
  /** From `resolve`. If the ref has moved since, the checkout is of its new tip. */
  readonly tip: string;
  /**
   * The file that keeps the last download, so that the same tip needs no network and the next tip
   * needs only its changes. Use a separate file for each repository and owner. Its folder is
   * created if it is missing. The caller deletes the file.
   */
  readonly cacheFile: string;
  /** Public keys of OpenPGP or SSH, of which one must have signed. Default: nothing is verified. */
  readonly signers?: SecretData | undefined;
  /** Private keys of age. Default: none, and an encrypted file cannot be read. */
  readonly ageKeys?: SecretData | undefined;
};

/**
 * The files of one commit, in memory: drop it after use. Paths are relative to the repository's
 * root, which is `.`. Links within the repository are followed. A file that SOPS has encrypted is
 * decrypted, never returned as it is.
 */
export type CommitTree = FileTree & {
  /** Undefined if the commit has no such path. Throws for one that cannot be followed. */
  kindOf(path: string): 'file' | 'folder' | undefined;
  /**
   * Returns the sorted secret words of the encrypted files that `read` or `kustomize` has used
   * since the last call. That includes a file that was decrypted earlier and is used again.
   */
  takeSecretWords(): SecretWords;
};

export type Checkout = {
  /** What the ref points to: the commit, or an annotated tag. */
  readonly tip: string;
  readonly commit: string;
  /** The first line of its message, shortened and without control characters. */
  readonly subject: string;
  /** The fingerprint of the key that has signed, if signers were given. */
  readonly signer?: string;
  readonly tree: CommitTree;
};

/**
 * The methods of Git and of CommitTree need root. They reject with a CheckoutError, with the code
 * aborted, or with the reader's Error for a damaged input of a kustomization.
 */
export type Git = {
  /** Asks the server for the ref's tip, and downloads nothing. */
  resolve(remote: Remote, signal: AbortSignal): Promise<string>;
  /** `signal` also ends the later work of the tree. */
  checkOut(request: CheckoutRequest, signal: AbortSignal): Promise<Checkout>;
};
