/** The annotations of a Node that hold the state of its reboot. Pure. */

import { isText, type Shape, withFields } from '../../../../lib/shapes.ts';
import type { KubeObject } from '../../../../resources/types.ts';

/** A reboot under way. It is set with the cordon, and removed with it. */
export type RebootNote = {
  readonly policy: string;
  readonly phase: 'Draining' | 'Rebooting';
  /** When the phase began. */
  readonly since: string;
  /** The boot that is to end. */
  readonly bootId: string;
  readonly wasCordoned: boolean;
};

/** How the last attempt ended. */
export type RebootResult = {
  readonly reason: (typeof REASONS)[number];
  readonly message: string;
  readonly time: string;
  /** The boot that the node was in then. */
  readonly bootId: string;
};

export const REBOOT_ANNOTATION = 'skein.io/reboot';
export const RESULT_ANNOTATION = 'skein.io/reboot-result';

const REASONS = [
  'Rebooted',
  'RebootCancelled',
  'DrainTimedOut',
  'RebootFailed',
  'RebootStillRequired',
] as const;
/** A node can write its own annotations. */
const ANNOTATION_CHARS_MAX = 4096;
const isTime: Shape = (value) => typeof value === 'string' && !Number.isNaN(Date.parse(value));
const NOTE = withFields({
  policy: isText,
  phase: (value) => value === 'Draining' || value === 'Rebooting',
  since: isTime,
  bootId: isText,
  wasCordoned: (value) => typeof value === 'boolean',
});
const RESULT = withFields({
  reason: (value) => REASONS.some((reason) => reason === value),
  message: isText,
  time: isTime,
  bootId: isText,
});

type Annotated = Pick<KubeObject, 'metadata'>;

/** Undefined if it is absent or malformed. */
export const rebootNoteOf = (node: Annotated) => read<RebootNote>(node, REBOOT_ANNOTATION, NOTE);

/** Undefined if it is absent or malformed. */
export const rebootResultOf = (node: Annotated) =>
  read<RebootResult>(node, RESULT_ANNOTATION, RESULT);

/** True if the node's cordon ends by itself, after its reboot. */
export const isCordonedForReboot = (node: Annotated): boolean =>
  rebootNoteOf(node)?.wasCordoned === false;

function read<T>({ metadata }: Annotated, annotation: string, fits: Shape): T | undefined {
  const text = metadata.annotations?.[annotation];
  if (text === undefined || text.length > ANNOTATION_CHARS_MAX) return undefined;
  try {
    const value: unknown = JSON.parse(text);
    return fits(value) ? (value as T) : undefined;
  } catch {
    return undefined;
  }
}
