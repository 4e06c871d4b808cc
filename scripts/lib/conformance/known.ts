/** The specs of Kubernetes' suite that Skein is known to fail. They still count as failures. */

export type KnownDifference = {
  /** Matches the names of the specs. */
  readonly specs: RegExp;
  readonly reason: string;
};

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [];
