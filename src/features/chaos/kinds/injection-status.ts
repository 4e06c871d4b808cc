/**
 * The form of an Injection's status, which an untrusted worker may write. One that the controller
 * cannot read would keep it from pausing the experiment on the other nodes.
 */

import { isRecord } from '../../../lib/is-record.ts';
import { isText, listOf, optional, type Shape, withFields } from '../../../lib/shapes.ts';

const COUNTERS_MAX = 32;
const COUNTER_NAME_LENGTH_MAX = 63;

const isCounters: Shape = (value) =>
  isRecord(value) &&
  Object.keys(value).length <= COUNTERS_MAX &&
  Object.entries(value).every(
    ([name, count]) => name.length <= COUNTER_NAME_LENGTH_MAX && Number.isFinite(count),
  );

const FIELDS: Readonly<Record<string, Shape>> = {
  targets: listOf(
    withFields({ id: isText, selectorKey: isText, phase: isText, message: optional(isText) }),
  ),
  counters: isCounters,
  ended: isText,
};

/** The path of the first field that does not have its form; undefined if all have. */
export function malformedFieldOf(status: unknown = {}): string | undefined {
  if (!isRecord(status)) return 'status';
  const found = Object.entries(FIELDS).find(([name, fits]) => !optional(fits)(status[name]));
  return found && `status.${found[0]}`;
}
