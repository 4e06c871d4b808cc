import type { Copy, Scrub, VolumeStatus } from './replicated-volume.ts';

/**
 * The `problem` of an out-of-date copy that is kept because a scrub found a difference between the
 * copies. It does not mean that the copy's file is damaged.
 */
export const DISPUTED =
  'it is kept as it is until a copy is chosen, since a scrub found a difference';

/**
 * True once a scrub has found a difference between the copies, until an operator chooses a copy.
 */
export function copiesDiffer({ scrub }: { readonly scrub?: Scrub | undefined }): boolean {
  return (scrub?.last?.differingBytes ?? 0) > 0;
}

/** True if the copy on `node` may have the only good version of some blocks. It is neither overwritten nor removed. */
export function isDisputed(status: VolumeStatus, { node }: Pick<Copy, 'node'>): boolean {
  return copiesDiffer(status) && status.scrub?.last?.nodes.includes(node) === true;
}
