/** What the leader asks of a node that keeps images for the pods of another node. */

/** One image that the node is to keep. */
export type SpareImage = {
  /** As the pods spell it. */
  readonly name: string;
  /** The `imageID` in the pods' status. If it changes, the node looks for a newer image. */
  readonly version: string;
  /** True if no container runs the image, so that its architecture does not matter. */
  readonly isOnlyMounted: boolean;
  /** The pods' namespace, and the names of their `imagePullSecrets`. */
  readonly namespace: string;
  readonly pullSecrets: readonly string[];
  /** The node of the pods. */
  readonly usedOn: string;
  /** The replicas from which the node may copy the image. */
  readonly senders: readonly string[];
  /**
   * The registry's digest of the image that the pods run. If no sender has the image, the node pulls
   * by this digest. Without it no registry is asked.
   */
  readonly digest?: string | undefined;
  /** The size on `usedOn`; 0 if it is unknown. */
  readonly sizeBytes: number;
};

/** `lost`: the image was kept, and has been removed since. */
export const SPARE_STATES = ['kept', 'fetching', 'refused', 'lost'] as const;
export type SpareState = (typeof SPARE_STATES)[number];

/** The most entries in the list of one node. */
export const SPARE_IMAGES_MAX = 1_000;
