/** What a node says of its room for volumes, in an annotation of its Node. Pure. */

import type { Node } from './kinds.ts';

export type VolumeSpace = {
  /** What volumes may still reserve, rounded down. It leaves the room that the node itself needs. */
  readonly freeBytes: number;
  /** Why the node cannot hold copies of replicated volumes, with the remedy. */
  readonly lacks?: string;
  /** It runs with `--link metered`, so copies avoid it. */
  readonly metered?: true;
  /** Its copies can serve a primary that sends no flushes. Those of release 0.4.0 cannot. */
  readonly writesThrough?: true;
};

/** Its value is a VolumeSpace in JSON. */
export const VOLUME_SPACE = 'skein.io/volume-space';

/** Undefined if the node has not said, as one of release 0.3.0. */
export function volumeSpaceOf({ metadata }: Pick<Node, 'metadata'>): VolumeSpace | undefined {
  try {
    const text = metadata.annotations?.[VOLUME_SPACE] ?? '{}';
    const { freeBytes, lacks, metered, writesThrough } = JSON.parse(text);
    if (!Number.isSafeInteger(freeBytes)) return undefined;
    return {
      freeBytes,
      ...(typeof lacks === 'string' && { lacks }),
      ...(metered === true && { metered }),
      ...(writesThrough === true && { writesThrough }),
    };
  } catch {
    return undefined;
  }
}
