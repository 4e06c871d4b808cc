/** One commit without its history, as it is downloaded and kept: a line with two ids, and then a pack. */

export type Snapshot = {
  /** The commit, or an annotated tag of it. */
  readonly tip: string;
  readonly commit: string;
  readonly pack: Buffer;
};

export const HEADER_BYTES_MAX = 2 * 64 + 2;
const HEADER = /^([\da-f]{40,64}) ([\da-f]{40,64})\n/;

/** Returns undefined if the header is invalid. The pack is not checked; only git can do that. */
export function parseSnapshot(bytes: Buffer): Snapshot | undefined {
  const [header, tip, commit] = HEADER.exec(bytes.toString('latin1', 0, HEADER_BYTES_MAX)) ?? [];
  return header && tip && commit ? { tip, commit, pack: bytes.subarray(header.length) } : undefined;
}

/** The environment that makes `git init` use the hash function of this object id. */
export function hashOf(id: string): NodeJS.ProcessEnv {
  return { GIT_DEFAULT_HASH: id.length === 64 ? 'sha256' : 'sha1' };
}
