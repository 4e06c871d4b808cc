/**
 * The annotation that the import puts on each copy in Skein. It is the only state that one run
 * leaves for the next about that object. Pure.
 */

import { hash } from 'node:crypto';
import * as v from 'valibot';
import { jsonOrUndefined } from '../../../lib/json-or-undefined.ts';
import { meaningOf } from '../../../resources/common/equality.ts';
import type { KubeObject } from '../../../resources/types.ts';

export const RECORD = 'skein.io/imported';
/** The field manager of the import's writes, and of the commands that it prints. */
export const MANAGER = 'skein-import';

const SCHEMA = v.object({
  /** The id of the old cluster. */
  from: v.string(),
  /** The digest of the content that was sent last. */
  sent: v.optional(v.string()),
  /** The digest of the content as Skein stored it. If the live copy differs, it has been edited. */
  stored: v.optional(v.string()),
  /** The patch that restores the state in which the original last ran, such as its replicas. */
  setting: v.optional(v.record(v.string(), v.unknown())),
  /** The import keeps the copy stopped. */
  held: v.optional(v.boolean()),
  /** How many owner references were linked. Absent after each write, until `sealOf` has run. */
  owners: v.optional(v.number()),
});

export type ImportRecord = Omit<v.InferOutput<typeof SCHEMA>, 'setting'> & {
  readonly setting?: object | undefined;
};

/** Undefined unless an import from the cluster `from` has made the object. */
export function recordOf(object: KubeObject | undefined, from: string): ImportRecord | undefined {
  const parsed = v.safeParse(SCHEMA, jsonOrUndefined(object?.metadata.annotations?.[RECORD]));
  return parsed.success && parsed.output.from === from ? parsed.output : undefined;
}

/** The merge patch that stores `record`. */
export function recording(record: ImportRecord): object {
  return { metadata: { annotations: { [RECORD]: JSON.stringify(record) } } };
}

export function digestOf(content: KubeObject): string {
  return hash('sha256', meaningOf(content)).slice(0, 16);
}
