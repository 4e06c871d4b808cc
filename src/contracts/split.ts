/** A cut between the two replicas of a site with a witness (src/membership/split/), for node agents. */

export type SplitState =
  /** No cut is known. */
  | { readonly kind: 'whole' }
  /** This node leads, and the other has answered for some addresses before it gave them up. */
  | { readonly kind: 'leading' }
  /** The other node leads. This one leaves it the `addresses`, which it can announce. */
  | { readonly kind: 'cut-off'; readonly addresses: readonly string[] };

export interface Split {
  state(): SplitState;
  /**
   * Calls `changed` after each change of the state. While this node leads, the other one is told its
   * `addresses`. There is one follower at a time. Returns the function that stops it.
   */
  follow(follower: { addresses(): readonly string[]; changed(): void }): () => void;
}
