/**
 * The annotation by which `skein import` keeps workloads from mounting a claim while it copies data
 * into the claim. Pure.
 */

import type { KubeObject } from '../types.ts';

/**
 * On a claim that the import created. It is `copying` at first, and `complete` when the copy is
 * done.
 */
export const IMPORT_DATA = 'skein.io/import-data';
/** On every pod that the import makes for its own work, in either cluster. */
export const HELPER_LABEL = 'skein.io/import-helper';

/**
 * True while only the import's own pods can mount the claim. During that time the claim holds
 * nothing but copied data.
 */
export function awaitsImport({ metadata }: Pick<KubeObject, 'metadata'>): boolean {
  return metadata.annotations?.[IMPORT_DATA] === 'copying';
}

export function isImportHelper({ metadata }: Pick<KubeObject, 'metadata'>): boolean {
  return metadata.labels?.[HELPER_LABEL] !== undefined;
}
