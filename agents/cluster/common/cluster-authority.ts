/** The cluster's CA certificates, for the controllers that publish them. */

export type ClusterAuthority = {
  /** The trusted certificates, PEM. The text changes whenever the key that signs tokens does. */
  bundle(): string;
  /** Calls `listener` after the bundle changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
};

/**
 * Calls `listener` after each change of the bundle until `stopped` settles. The returned promise
 * settles as `stopped` does.
 */
export function followAuthority(
  authority: ClusterAuthority,
  stopped: Promise<void>,
  listener: () => void,
): Promise<void> {
  return stopped.finally(authority.onChange(listener));
}
