/**
 * For node agents: the state of a network cut between the two replicas of a site that has a
 * witness. See src/membership/split/.
 */

export type SplitState =
  /** No cut is known. */
  | { readonly kind: 'whole' }
  /**
   * This node leads. The other node is cut off, and may have announced some of this node's
   * addresses before it gave them up.
   */
  | { readonly kind: 'leading' }
  /**
   * The other node leads, and this node is cut off. This node gives up `addresses`, which the
   * leader can announce.
   */
  | { readonly kind: 'cut-off'; readonly addresses: readonly string[] };

export interface Split {
  state(): SplitState;
  /**
   * Calls `follower.changed` after each change of the state. While this node leads,
   * `follower.addresses()` is sent to the other node. There is one follower at a time. Returns the
   * function that stops it.
   */
  follow(follower: { addresses(): readonly string[]; changed(): void }): () => void;
}
