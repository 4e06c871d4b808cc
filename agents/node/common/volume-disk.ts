/** The disk that holds this node's volumes, as the agents that reserve space on it see it. */

export interface VolumeDisk {
  /**
   * What volumes may reserve without causing DiskPressure; deleted volumes count as free. A caller
   * that is about to reserve `wantedBytes` names them, and as many are given up as that takes.
   * With `spare` it is what can be used while all of them stay.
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
  /** Deletes it. Resolves with false if it is being brought back, or is gone. */
  giveUp(): Promise<boolean>;
};

/** Gives up deleted volumes on the file system of `path`, the oldest first, while `isShort`. */
export type GiveUpWhile = (path: string, isShort: () => Promise<boolean>) => Promise<void>;
