/**
 * The annotations by which features mark a Node that they take down on purpose. The core and the
 * other features read them. Pure.
 */

import * as v from 'valibot';
import type { Infer } from '../../src/lib/schema.ts';
import { expectValid } from '../../src/lib/schema.ts';
import type { KubeObject } from '../../src/resources/types.ts';

export type RebootNote = Infer<typeof REBOOT_NOTE>;

type Annotated = Pick<KubeObject, 'metadata'>;

/** Set on the Node that is being upgraded, until it is Ready again. The value names the Upgrade. */
export const UPGRADING_ANNOTATION = 'skein.io/upgrading';
/** A RebootNote as JSON. It is set with the cordon, and removed with it. */
export const REBOOT_ANNOTATION = 'skein.io/reboot';

const ANNOTATION_CHARACTERS_MAX = 4096;

/** A string that `Date.parse` reads. */
export const timestamp = v.pipe(
  v.string(),
  v.check((value) => !Number.isNaN(Date.parse(value))),
);

const REBOOT_NOTE = v.object({
  policy: v.string(),
  phase: v.picklist(['Draining', 'Rebooting']),
  /** When the phase began. */
  since: timestamp,
  /** The node's boot ID before the reboot. */
  bootId: v.string(),
  wasCordoned: v.boolean(),
});

/** The node's reboot that is under way. Undefined if the note is absent or malformed. */
export const rebootNoteOf = (node: Annotated) =>
  readAnnotation(node, REBOOT_ANNOTATION, REBOOT_NOTE);

/** True if the node's cordon ends by itself, after its reboot. */
export const isCordonedForReboot = (node: Annotated): boolean =>
  rebootNoteOf(node)?.wasCordoned === false;

/**
 * Parses a JSON annotation. Users can write annotations too, so the result is undefined if the text
 * is too long or does not fit the schema.
 */
export function readAnnotation<S extends v.GenericSchema>(
  { metadata }: Annotated,
  name: string,
  schema: S,
): Infer<S> | undefined {
  const text = metadata.annotations?.[name];
  if (text === undefined || text.length > ANNOTATION_CHARACTERS_MAX) return undefined;
  try {
    return expectValid(schema, JSON.parse(text), name);
  } catch {
    return undefined;
  }
}
