/** The disk that holds this node's volumes, as the agents that reserve space on it see it. */

export interface VolumeDisk {
  /**
   * The bytes that volumes may reserve without causing DiskPressure. The kept data of deleted
   * volumes counts as free. A caller that is about to reserve space passes `wantedBytes`, and as
   * many deleted volumes are purged as that requires. With `spare`, the result is the space that
   * can be used without purging any.
   */
  freeBytes(wantedBytes?: number | 'spare'): Promise<number>;
  /** Space was reserved, given back or found lacking: the Node's annotations are updated at once. */
  changed(): void;
}

/** The data of a deleted volume on this node. */
export type KeptData = {
  readonly name: string;
  /** Its last claim, as namespace/name. */
  readonly claim: string;
  readonly deletedAt: string;
  readonly path: string;
  readonly bytes: number;
  /**
   * Deletes the data permanently. Resolves with false if the volume is being restored, or is
   * already gone.
   */
  giveUp(): Promise<boolean>;
};

/**
 * Purges deleted volumes on the file system of `path`, the oldest first, as long as `isShort`
 * reports a lack of space.
 */
export type GiveUpWhile = (path: string, isShort: () => Promise<boolean>) => Promise<void>;
