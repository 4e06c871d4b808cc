/** Completes the conditions of a status with their `lastTransitionTime`. Pure. */

import { identityOf } from '../../../src/resources/common/equality.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A status in which each of the `conditions` has its time. */
type Timed<S> = {
  [K in keyof S]: K extends 'conditions'
    ? S[K] extends readonly (infer C)[]
      ? (C & { lastTransitionTime: string })[]
      : S[K]
    : S[K];
};

/** The fields that identify an entry of a status's list: a condition, listener, parent or ancestor. */
const KEY_FIELDS = ['type', 'name', 'controllerName', 'parentRef', 'ancestorRef'];

/**
 * Returns `status` with a lastTransitionTime in each condition: the time from `before` if the
 * condition's status is unchanged, and otherwise `now`.
 */
export function withTransitionTimes<S extends object>(
  status: S,
  before: unknown,
  now: string,
): Timed<S> {
  const completed = Object.entries(status).map(([field, value]) => {
    if (!Array.isArray(value)) return [field, value];
    const former = (before as Fields | undefined)?.[field];
    const byKey = new Map((Array.isArray(former) ? former : []).map((one) => [keyOf(one), one]));
    const complete = field === 'conditions' ? completeCondition : withTransitionTimes;
    return [
      field,
      value.map((one) => (isFields(one) ? complete(one, byKey.get(keyOf(one)), now) : one)),
    ];
  });
  return Object.fromEntries(completed);
}

function completeCondition(condition: Fields, before: Fields | undefined, now: string): Fields {
  const kept = before?.['status'] === condition['status'] && before?.['lastTransitionTime'];
  return { lastTransitionTime: kept || now, ...condition };
}

const keyOf = (entry: Fields): string => identityOf(KEY_FIELDS.map((field) => entry[field]));

const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null;
