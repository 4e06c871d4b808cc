/** The policy of image garbage collection. Pure. */

export type DiskUse = { readonly capacityBytes: number; readonly availableBytes: number };

export type CollectionPolicy = {
  /** Share of the disk in use, in percent, above which images are removed. Default 85. */
  readonly highThresholdPercent: number;
  /** Share down to which they are removed. Default 80. */
  readonly lowThresholdPercent: number;
  /** An image stays at least this long after it was first seen. Default 2 min. */
  readonly ageMsMin: number;
  /**
   * imageMaximumGCAge: an image unused for longer is removed regardless of disk usage. Default: no
   * limit.
   */
  readonly unusedMsMax: number;
};

export const COLLECTION_DEFAULTS: CollectionPolicy = {
  highThresholdPercent: 85,
  lowThresholdPercent: 80,
  ageMsMin: 120_000,
  unusedMsMax: Number.POSITIVE_INFINITY,
};

/** The usage record of one image; monotonic times. */
export type ImageUse = {
  readonly id: string;
  readonly sizeBytes: number;
  readonly firstSeenMs: number;
  /** -1 when no container has used it since this process started. */
  readonly usedMs: number;
  /** True if the node keeps it for the pods of another node. Default false. */
  readonly isSpare?: boolean;
};

/** Bytes to free: down to the low threshold once the high one is reached, else 0. */
export function bytesToFree(disk: DiskUse, policy: CollectionPolicy): number {
  const { capacityBytes, availableBytes } = disk;
  if (policy.highThresholdPercent >= 100) return 0;
  const usedPercent = 100 - Math.floor((availableBytes * 100) / capacityBytes);
  if (usedPercent < policy.highThresholdPercent) return 0;
  const wanted = Math.floor((capacityBytes * (100 - policy.lowThresholdPercent)) / 100);
  return Math.max(0, wanted - availableBytes);
}

/** The free bytes above which `bytesToFree` is 0. It rounds the usage up to a whole percent. */
export function collectionLevel(policy: CollectionPolicy, capacityBytes: number): number {
  return (capacityBytes * (101 - policy.highThresholdPercent)) / 100;
}

/** True if the image has been unused for longer than `unusedMsMax`. A spare image does not age. */
export function exceedsMaxAge(
  { firstSeenMs, usedMs, isSpare }: ImageUse,
  options: { readonly nowMs: number; readonly unusedMsMax: number },
): boolean {
  return !isSpare && options.nowMs - Math.max(firstSeenMs, usedMs) > options.unusedMsMax;
}

/** Removable images, least recently used first, then oldest first. Spare images come last. */
export function removalOrder(
  images: readonly ImageUse[],
  options: { readonly nowMs: number; readonly ageMsMin: number },
): readonly ImageUse[] {
  return images
    .filter(({ firstSeenMs }) => options.nowMs - firstSeenMs >= options.ageMsMin)
    .sort(
      (a, b) =>
        Number(a.isSpare ?? false) - Number(b.isSpare ?? false) ||
        a.usedMs - b.usedMs ||
        a.firstSeenMs - b.firstSeenMs ||
        (a.id < b.id ? -1 : 1),
    );
}
