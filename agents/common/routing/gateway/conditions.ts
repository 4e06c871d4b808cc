/** Problems, the conditions that show them, and their merging with other controllers' entries. */

import type { KubeObject } from '../../../../src/resources/types.ts';
import { GATEWAY_CONTROLLER } from '../ingress-services.ts';

/** An object as stored. Its definition may be a user's own, so nothing is known of its fields. */
export type Stored = KubeObject & { readonly spec?: unknown; readonly status?: unknown };

export type StatusCondition = {
  readonly type: string;
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message: string;
};

/** Our conditions for one parent of a route, or one ancestor of a policy. */
export type Entry = { readonly ref: unknown; readonly conditions: readonly StatusCondition[] };

const MESSAGE_CHARACTERS_MAX = 2048;
/**
 * The condition types that this controller writes. Conditions of other types belong to other
 * controllers and are kept.
 */
const OWN_TYPES: ReadonlySet<unknown> = new Set([
  'Accepted',
  'Programmed',
  'ResolvedRefs',
  'Conflicted',
  'OverlappingTLSConfig',
  'PartiallyInvalid',
  'InsecureFrontendValidationMode',
]);
/** This limit and those in ENTRY_LISTS come from the Gateway API's CustomResourceDefinitions. */
const CONDITIONS_MAX = 8;
const ENTRY_LISTS = {
  parents: { refField: 'parentRef', entriesMax: 32 },
  ancestors: { refField: 'ancestorRef', entriesMax: 16 },
} as const;

/** Why something is not served, with a reason of the specification. A value: it is never thrown. */
export class Problem {
  readonly reason: string;
  readonly message: string;

  constructor(reason: string, message: string) {
    this.reason = reason;
    this.message = message.slice(0, MESSAGE_CHARACTERS_MAX);
  }

  /** The same message under another reason. */
  as(reason: string): Problem {
    return new Problem(reason, this.message);
  }
}

/** A condition that is true unless there is a problem. */
export function holds(type: string, problem: Problem | undefined, message = ''): StatusCondition {
  return problem === undefined
    ? { type, status: 'True', reason: type, message }
    : { type, status: 'False', reason: problem.reason, message: problem.message };
}

/**
 * Returns a condition that is true because of the problem, or no condition if there is no problem.
 */
export function raised(type: string, problem: Problem | undefined): StatusCondition[] {
  if (problem === undefined) return [];
  return [{ type, status: 'True', reason: problem.reason, message: problem.message }];
}

/** Reads a field of a value that might not be an object. */
export function fieldOf(value: unknown, name: string): unknown {
  return (value as Readonly<Record<string, unknown>> | null | undefined)?.[name];
}

/** Returns the items of a field, or an empty list if the field is not a list. */
export function itemsOf(value: unknown, name: string): readonly unknown[] {
  const items = fieldOf(value, name);
  return Array.isArray(items) ? items : [];
}

/** Our conditions for the object's generation, then those of other types in `before.conditions`. */
export function mergeConditions(
  { metadata }: Stored,
  before: unknown,
  conditions: readonly StatusCondition[],
): unknown[] {
  const observedGeneration = metadata.generation ?? 1;
  return [
    ...conditions.map((condition) => ({ ...condition, observedGeneration })),
    ...itemsOf(before, 'conditions').filter((one) => !OWN_TYPES.has(fieldOf(one, 'type'))),
  ].slice(0, CONDITIONS_MAX);
}

/**
 * Returns the status with this controller's entries replaced by `entries`, or undefined if there
 * are neither old nor new ones. Entries keep their positions, since two controllers would otherwise
 * reorder the list forever.
 */
export function mergeEntries(
  object: Stored,
  list: keyof typeof ENTRY_LISTS,
  entries: readonly Entry[],
): object | undefined {
  const { refField, entriesMax } = ENTRY_LISTS[list];
  const isOurs = (entry: unknown) => fieldOf(entry, 'controllerName') === GATEWAY_CONTROLLER;
  const stored = itemsOf(object.status, list);
  if (entries.length === 0 && !stored.some(isOurs)) return undefined;
  const write = ({ ref, conditions }: Entry, before?: unknown) => ({
    [refField]: ref,
    controllerName: GATEWAY_CONTROLLER,
    conditions: mergeConditions(object, before, conditions),
  });
  const unplaced = new Map(entries.map((entry) => [refKey(entry.ref), entry]));
  const merged: unknown[] = [];
  for (const before of stored) {
    if (!isOurs(before)) {
      merged.push(before);
      continue;
    }
    const key = refKey(fieldOf(before, refField));
    const entry = unplaced.get(key);
    if (entry !== undefined) merged.push(write(entry, before));
    unplaced.delete(key);
  }
  for (const entry of unplaced.values()) if (merged.length < entriesMax) merged.push(write(entry));
  return { [list]: merged };
}

function refKey(ref: unknown): string {
  const kind = fieldOf(ref, 'kind') ?? 'Gateway';
  const rest = ['namespace', 'name', 'sectionName', 'port'].map((name) => fieldOf(ref, name));
  return JSON.stringify([kind, rest]);
}
