/**
 * The annotation `last-applied-configuration` of client-side apply. A user who migrates to
 * server-side apply must not get conflicts with earlier applies by kubectl, and may migrate back:
 * the annotation is kept up to date.
 */

import type { Steps } from '../../lib/event-loop/time-budget.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import { mergeTypeOf } from '../../resources/common/merge-types.ts';
import type { KubeObject } from '../../resources/types.ts';
import { decodeObject } from '../objects/body.ts';
import { apiVersionOf } from '../objects/encode.ts';
import type { RequestContext, Target } from '../types.ts';
import { Change } from './change.ts';
import { difference, type FieldSet, NOTHING, outside } from './field-set.ts';
import { fieldsOf } from './ownership.ts';

/** The field manager that migrates: kubectl's default. */
export const KUBECTL = 'kubectl';

const ANNOTATION = 'kubectl.kubernetes.io/last-applied-configuration';
/** Maximum size of all annotations of an object. */
const ANNOTATIONS_BYTES_MAX = 256 * 1024;

/** Fields that still have the value of the last client-side apply; in the target's version. */
export function* fieldsAppliedByClient(
  context: RequestContext,
  target: Target,
  live: KubeObject,
): Steps<FieldSet> {
  const { kind, served = kind } = target;
  const applied = parse(live.metadata.annotations?.[ANNOTATION]);
  if (applied === undefined || applied.apiVersion !== apiVersionOf(served)) return NOTHING;
  const fields = yield* fieldsOf(mergeTypeOf(served), applied);
  let asStored: KubeObject;
  try {
    asStored = decodeObject(
      { context: { ...context, fieldValidation: 'Ignore' }, target },
      applied,
    );
  } catch {
    // A malformed annotation, edited by hand, says nothing about ownership.
    return NOTHING;
  }
  const since = yield* new Change(kind, asStored, live).seenIn(apiVersionOf(served));
  return since === undefined
    ? NOTHING
    : yield* difference(yield* outside(fields, since.removed), since.changed);
}

/** Updates the annotation to the configuration, if the object has it already. Mutates `object`. */
export function refreshLastApplied(object: KubeObject, configuration: KubeObject): void {
  const { annotations } = object.metadata;
  if (annotations?.[ANNOTATION] === undefined) return;
  const { annotations: given, ...rest } = configuration.metadata;
  const { [ANNOTATION]: _older, ...others } = given ?? {};
  const metadata = given === undefined ? rest : { ...rest, annotations: others };
  const text = `${JSON.stringify(sortKeys({ ...configuration, metadata }))}\n`;
  annotations[ANNOTATION] = text;
  const bytes = Object.entries(annotations).reduce(
    (sum, [key, value]) => sum + Buffer.byteLength(key) + Buffer.byteLength(value),
    0,
  );
  if (bytes > ANNOTATIONS_BYTES_MAX) delete annotations[ANNOTATION];
}

function parse(text: string | undefined): KubeObject | undefined {
  if (text === undefined) return undefined;
  try {
    const value: unknown = parseJson(text);
    return isRecord(value) && isRecord(value['metadata']) ? (value as KubeObject) : undefined;
  } catch {
    return undefined;
  }
}

/** Sorts keys, as kubectl does: equal configurations must yield equal texts. */
function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (!isRecord(value)) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(entries.map(([key, inner]) => [key, sortKeys(inner)]));
}
