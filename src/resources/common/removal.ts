/** How a large removal is held and confirmed, alike for files, HelmCharts and Bundles. Pure. */

import { hash } from 'node:crypto';

/** A removal that waits for its confirmation. */
export type HeldRemoval = { readonly token: string; readonly objects: readonly string[] };

/** The annotation that confirms. Its value is tokens with commas between them, or `always`. */
export const CONFIRM_REMOVAL = 'skein.io/confirm-removal';
export const ALWAYS = 'always';
/** The reason of a condition or report while a removal waits. */
export const REMOVAL_HELD = 'RemovalHeld';

const TOKEN_CHARACTERS = 8;

/**
 * Identifies the removal of exactly these names. `occasion` tells it from a later removal of the
 * same ones, which a forgotten annotation must not confirm. YAML takes no token for a number.
 */
export function removalToken(names: readonly string[], occasion: string): string {
  const digest = hash('sha256', JSON.stringify([occasion, names.toSorted()]));
  return `r${digest.slice(0, TOKEN_CHARACTERS)}`;
}

/** The words in the annotation of an object. */
export function confirmationsOf(metadata: {
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}): string[] {
  return metadata.annotations?.[CONFIRM_REMOVAL]?.match(/[^\s,]+/g) ?? [];
}

/** True if the confirmations cover the removal with this token. */
export const isConfirmed = (token: string, confirmations: readonly string[]): boolean =>
  confirmations.includes(token) || confirmations.includes(ALWAYS);

/** True if `removed` of `total` are all or most. */
export const isMost = (removed: number, total: number): boolean => 2 * removed > total;

/** The command that confirms. `object` is as kubectl takes it, such as `helmchart/shop -n shop`. */
export const confirmCommand = (object: string, token: string): string =>
  `kubectl annotate --overwrite ${object} ${CONFIRM_REMOVAL}=${token}`;
