import type { Copy, Scrub, VolumeStatus } from './replicated-volume.ts';

/** The problem of a disputed copy that is out of date. It says nothing against its file. */
export const DISPUTED =
  'it is kept as it is until a copy is chosen, since a scrub found a difference';

/** True from a scrub that found a difference until a choice. */
export function copiesDiffer({ scrub }: { readonly scrub?: Scrub | undefined }): boolean {
  return (scrub?.last?.differingBytes ?? 0) > 0;
}

/** True if the copy on `node` may have the only good version of some blocks. It is neither overwritten nor removed. */
export function isDisputed(status: VolumeStatus, { node }: Pick<Copy, 'node'>): boolean {
  return copiesDiffer(status) && status.scrub?.last?.nodes.includes(node) === true;
}
