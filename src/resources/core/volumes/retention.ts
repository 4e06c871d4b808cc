/** The setting for how long the data of a deleted volume is kept. Pure. */

import { goDurationMs } from '../../../lib/duration.ts';

/** The StorageClass parameter that sets how long the data is kept. */
export const KEEP_PARAMETER = 'keepDeletedFor';
export const KEEP_RULE = 'a duration from 0s to 8760h, such as 24h, or 168h for a week';
/**
 * The same setting as an annotation of a PersistentVolume, since a volume may outlive its class.
 */
export const KEEP_ANNOTATION = 'skein.io/keep-deleted-for';
export const KEEP_MS_DEFAULT = 24 * 3_600_000;

const KEEP_MS_MAX = 365 * KEEP_MS_DEFAULT;

/** The milliseconds of a value of KEEP_PARAMETER; undefined if it breaks KEEP_RULE. */
export function parseKeepMs(value: string): number | undefined {
  // Unlike other durations, zero needs a unit here. A user may mean a bare 0 as "no limit", and
  // reading that value as 0s would delete the data at once.
  if (Number(value) === 0) return undefined;
  const ms = goDurationMs(value);
  return typeof ms === 'number' && ms >= 0 && ms <= KEEP_MS_MAX ? ms : undefined;
}

/** The warning about a KEEP_ANNOTATION that breaks KEEP_RULE. */
export function keepWarnings(annotations: Readonly<Record<string, string>> | undefined): string[] {
  const value = annotations?.[KEEP_ANNOTATION];
  if (value === undefined || parseKeepMs(value) !== undefined) return [];
  return [`metadata.annotations[${KEEP_ANNOTATION}]: has no effect; set it to ${KEEP_RULE}`];
}

/** Warns about KEEP_ANNOTATION on a claim, where it has no effect. */
export function misplacedKeepWarnings(
  annotations: Readonly<Record<string, string>> | undefined,
): string[] {
  if (annotations?.[KEEP_ANNOTATION] === undefined) return [];
  return [
    `metadata.annotations[${KEEP_ANNOTATION}]: has no effect on a claim; set it on the PersistentVolume, or ${KEEP_PARAMETER} in the StorageClass`,
  ];
}
