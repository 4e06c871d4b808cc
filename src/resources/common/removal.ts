/**
 * Helpers for holding back a large removal of objects until a user confirms it with an annotation.
 * Manifest files, HelmCharts and Bundles all use them. Pure.
 */

import { hash } from 'node:crypto';

/** A removal that waits for its confirmation. */
export type HeldRemoval = { readonly token: string; readonly objects: readonly string[] };

/** The annotation that confirms a removal. Its value is comma-separated tokens, or `always`. */
export const CONFIRM_REMOVAL = 'skein.io/confirm-removal';
export const ALWAYS = 'always';
/** The reason of a condition or report while a removal waits. */
export const REMOVAL_HELD = 'RemovalHeld';

const TOKEN_CHARACTERS = 8;

/**
 * Returns the token that confirms the removal of exactly these names. `occasion` distinguishes it
 * from a later removal of the same names, which a leftover annotation must not confirm. The token
 * starts with a letter so that YAML never reads it as a number.
 */
export function removalToken(names: readonly string[], occasion: string): string {
  const digest = hash('sha256', JSON.stringify([occasion, names.toSorted()]));
  return `r${digest.slice(0, TOKEN_CHARACTERS)}`;
}

/** The confirmations (tokens or `always`) in an object's `CONFIRM_REMOVAL` annotation. */
export function confirmationsOf(metadata: {
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}): string[] {
  return metadata.annotations?.[CONFIRM_REMOVAL]?.match(/[^\s,]+/g) ?? [];
}

/** True if the confirmations cover the removal with this token. */
export const isConfirmed = (token: string, confirmations: readonly string[]): boolean =>
  confirmations.includes(token) || confirmations.includes(ALWAYS);

/** True if more than half of `total` objects would be removed. */
export const isMost = (removed: number, total: number): boolean => 2 * removed > total;

/** The kubectl command that confirms a removal. `object` has the form `helmchart/shop -n shop`. */
export const confirmCommand = (object: string, token: string): string =>
  `kubectl annotate --overwrite ${object} ${CONFIRM_REMOVAL}=${token}`;
