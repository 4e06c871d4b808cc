/** A node's report on its free space for volumes, in an annotation of its Node. Pure. */

import type { Node } from './kinds.ts';

export type VolumeSpace = {
  /**
   * The bytes that volumes may still reserve, rounded down. Excludes the space that the node itself
   * needs.
   */
  readonly freeBytes: number;
  /** Why the node cannot hold copies of replicated volumes, with the remedy. */
  readonly lacks?: string;
  /** The node runs with `--link metered`, so copies of volumes are placed elsewhere if possible. */
  readonly metered?: true;
  /** The node's copies can serve a primary that sends no flushes. Nodes of release 0.4.0 cannot. */
  readonly writesThrough?: true;
  /** The node's copies answer parallel writes without delay. Those of release 0.5.0 may not. */
  readonly repliesAtOnce?: true;
};

/** Its value is a VolumeSpace in JSON. */
export const VOLUME_SPACE = 'skein.io/volume-space';

/** Undefined if the report is malformed or absent. Nodes of release 0.3.0 publish none. */
export function volumeSpaceOf({ metadata }: Pick<Node, 'metadata'>): VolumeSpace | undefined {
  try {
    const text = metadata.annotations?.[VOLUME_SPACE] ?? '{}';
    const { freeBytes, lacks, metered, writesThrough, repliesAtOnce } = JSON.parse(text);
    if (!Number.isSafeInteger(freeBytes)) return undefined;
    return {
      freeBytes,
      ...(typeof lacks === 'string' && { lacks }),
      ...(metered === true && { metered }),
      ...(writesThrough === true && { writesThrough }),
      ...(repliesAtOnce === true && { repliesAtOnce }),
    };
  } catch {
    return undefined;
  }
}
