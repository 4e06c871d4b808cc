/**
 * Merges an apply configuration into the stored object: fields that it sets are replaced, all
 * others stay.
 */

import { endsStep, type Steps } from '../../lib/event-loop/time-budget.ts';
import { isRecord } from '../../lib/is-record.ts';
import { setMember } from '../../lib/merge-json.ts';
import type { MergeType } from '../../resources/schema-types.ts';
import { cloneJson } from '../objects/json.ts';
import { fieldType } from './ownership.ts';
import { itemStep, valueStep } from './path-element.ts';

/** Merges `configuration` into `live`; modifies `live`, but not the configuration. */
export function* mergeConfiguration(
  type: MergeType,
  live: unknown,
  configuration: unknown,
): Steps<unknown> {
  switch (type.shape) {
    case 'leaf':
      return cloneJson(configuration);
    case 'open':
    case 'object':
      // Null means "no value" for a leaf; for a value that merges by field, it sets no field.
      if (configuration === null && isRecord(live)) return live;
      if (!isRecord(configuration)) return cloneJson(configuration);
      return yield* mergeObjects(type, isRecord(live) ? live : {}, configuration);
    default:
      if (configuration === null && Array.isArray(live)) return live;
      if (!Array.isArray(configuration)) return cloneJson(configuration);
      return yield* mergeLists(type, Array.isArray(live) ? live : [], configuration);
  }
}

function* mergeObjects(
  type: MergeType,
  live: Record<string, unknown>,
  configuration: Readonly<Record<string, unknown>>,
): Steps<Record<string, unknown>> {
  for (const key of Object.keys(configuration)) {
    if (endsStep()) yield;
    if (configuration[key] === undefined) continue;
    const present = Object.hasOwn(live, key) ? live[key] : undefined;
    setMember(
      live,
      key,
      yield* mergeConfiguration(fieldType(type, key), present, configuration[key]),
    );
  }
  return live;
}

type ListType = Extract<MergeType, { shape: 'set' | 'keyed' }>;

/**
 * Common items follow the configuration's order, with its new ones among them; items that only the
 * stored object has keep their place before them.
 */
function* mergeLists(
  type: ListType,
  live: readonly unknown[],
  configuration: readonly unknown[],
): Steps<unknown[]> {
  const stepOf = (item: unknown): string =>
    (type.shape === 'set' ? valueStep(item) : itemStep(type, item)) ?? '';
  const present = new Map<string, unknown>();
  for (const item of live) {
    if (endsStep()) yield;
    const step = stepOf(item);
    // Stored items with the same key are replaced by the configuration's item, not merged with it.
    present.set(step, present.has(step) ? undefined : item);
  }
  const wanted: string[] = [];
  const wantedSteps = new Set<string>();
  const shared: number[] = [];
  for (const item of configuration) {
    if (endsStep()) yield;
    const step = stepOf(item);
    if (present.has(step)) shared.push(wanted.length);
    wanted.push(step);
    wantedSteps.add(step);
  }
  const result: unknown[] = [];
  let taken = 0;
  let nextShared = 0;
  // The round after the last stored item takes the rest of the configuration.
  for (let index = 0; index <= live.length; index++) {
    if (endsStep()) yield;
    let end = configuration.length;
    if (index < live.length) {
      const step = stepOf(live[index]);
      const at = shared[nextShared];
      if (!wantedSteps.has(step)) result.push(live[index]);
      if (at === undefined || wanted[at] !== step) continue;
      end = at + 1;
      nextShared++;
    }
    for (; taken < end; taken++) {
      if (endsStep()) yield;
      const item = configuration[taken];
      const old = present.get(wanted[taken] ?? '');
      result.push(type.shape === 'set' ? item : yield* mergeConfiguration(type.items, old, item));
    }
  }
  return result;
}
