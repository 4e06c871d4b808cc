/** The limits on the memory, disk and time that one repository may use on a node. */

export type Limits = {
  /** The size of one commit as git compresses it. */
  readonly packBytesMax: number;
  /** The total size of a commit's files. */
  readonly treeBytesMax: number;
  /** The number of a commit's files, folders and links. */
  readonly entriesMax: number;
  /** How many encrypted files are decrypted for one commit. Each takes a run of sops. */
  readonly decryptedFilesMax: number;
  /**
   * The number of distinct secret words in the encrypted files of one folder. Their digests are
   * stored with the folder; see secret-words.ts.
   */
  readonly secretWordsMax: number;
  readonly resolveDeadlineMs: number;
  readonly downloadDeadlineMs: number;
  /** For each run without the network: unpacking, sops and kustomize. */
  readonly localDeadlineMs: number;
};

export const MIB = 1024 * 1024;

export const LIMITS: Limits = {
  packBytesMax: 32 * MIB,
  treeBytesMax: 64 * MIB,
  entriesMax: 20_000,
  decryptedFilesMax: 256,
  secretWordsMax: 50_000,
  resolveDeadlineMs: 60_000,
  downloadDeadlineMs: 600_000,
  localDeadlineMs: 100_000,
};

/** What every step of a checkout is given. */
export type Bounds = { readonly limits: Limits; readonly signal: AbortSignal };
