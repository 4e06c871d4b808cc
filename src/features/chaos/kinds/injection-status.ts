/**
 * Checks the structure of an Injection's status, which an untrusted worker may write. A status that
 * the controller cannot read would keep it from pausing the experiment on the other nodes.
 */

import * as v from 'valibot';
import { isRecord } from '../../../lib/is-record.ts';
import { finite, recordOf } from '../../../lib/schema.ts';

const COUNTERS_MAX = 32;
const COUNTER_NAME_LENGTH_MAX = 63;

const COUNTERS = v.pipe(
  recordOf(finite),
  v.maxEntries(COUNTERS_MAX),
  v.check((counters) =>
    Object.keys(counters).every((name) => name.length <= COUNTER_NAME_LENGTH_MAX),
  ),
);
const text = v.string();
const TARGET = v.object({ id: text, selectorKey: text, phase: text, message: v.optional(text) });
const STATUS = v.partial(v.object({ targets: v.array(TARGET), counters: COUNTERS, ended: text }));

/** Returns the path of the first malformed field, or undefined if the status is well-formed. */
export function malformedFieldOf(status: unknown = {}): string | undefined {
  if (!isRecord(status)) return 'status';
  const { issues } = v.safeParse(STATUS, status, { abortEarly: true });
  return issues && `status.${issues[0].path?.[0].key}`;
}
