/**
 * Strategic merge patch: a merge patch that knows which lists are sets and maps. The schema says by
 * field whether a list is merged and by which key; directives in the patch say what a plain merge
 * cannot:
 *
 *   $patch: replace | merge | delete          of an object, or of an item of a merged list
 *   $retainKeys: [a, b]                       every other field of the object goes
 *   $deleteFromPrimitiveList/<field>: [x]     items to remove from a merged list of scalars
 *   $setElementOrder/<field>: [...]           the order of a merged list
 */

import { isRecord } from '../../lib/is-record.ts';
import { setMember } from '../../lib/merge-json.ts';
import { jsonType } from '../../resources/common/decode.ts';
import { identityOf } from '../../resources/common/equality.ts';
import { type FieldSchema, typeSchema } from '../../resources/common/schema.ts';
import { cloneJson } from '../objects/json.ts';
import { badRequest, failure } from '../status.ts';
import { goText, idOf, orderElements, requireOrder } from './element-order.ts';

type Json = Record<string, unknown>;

const DIRECTIVE = '$patch';
const RETAIN_KEYS = '$retainKeys';
const DELETE_FROM_LIST = '$deleteFromPrimitiveList/';
const ELEMENT_ORDER = '$setElementOrder/';

/** Items of all lists that one patch merges or orders; each costs about 3 µs in one turn. */
const MERGED_MAX = 30_000;

/**
 * How many more list items the current patch may merge. Module state is safe, because patches are
 * applied synchronously, one at a time.
 */
let mergedLeft = 0;

/** The type of a merged value: an object's schema, or that of a map's or list's values. */
type Shape = { readonly ref?: string | undefined; readonly values?: FieldSchema | undefined };

/** Applies the patch to `target`, which is modified, by the schema named `schema`. Throws 400, 413. */
export function applyStrategicMerge(schema: string, target: unknown, patch: unknown): unknown {
  if (patch === null) return target; // Go decodes it as an empty patch.
  if (!isRecord(patch)) {
    throw badRequest(
      `json: cannot unmarshal ${jsonType(patch)} into Go value of type map[string]interface {}`,
    );
  }
  mergedLeft = MERGED_MAX;
  return mergeObject({ ref: schema }, isRecord(target) ? target : {}, patch);
}

function mergeObject(shape: Shape, target: Json, patch: Json): Json {
  const directive = patch[DIRECTIVE];
  if (directive === 'replace') return mergeObject(shape, {}, without(patch, DIRECTIVE));
  if (directive === 'delete') return {};
  if (directive !== undefined && directive !== 'merge') throw unknownDirective(patch);
  retainKeys(target, patch);
  for (const key of Object.keys(patch)) {
    if (key === DIRECTIVE || key === RETAIN_KEYS) continue;
    if (key.startsWith(ELEMENT_ORDER)) {
      orderList(shape, { target, patch, key: key.slice(ELEMENT_ORDER.length) });
      continue;
    }
    if (key.startsWith(DELETE_FROM_LIST)) {
      deleteFromList(target, key.slice(DELETE_FROM_LIST.length), patch[key]);
      continue;
    }
    const value = patch[key];
    if (value === null) delete target[key];
    else mergeField(fieldOf(shape, key), { target, patch, key });
  }
  return target;
}

type FieldPair = { readonly target: Json; readonly patch: Json; readonly key: string };

function mergeField(field: FieldSchema | undefined, { target, patch, key }: FieldPair): void {
  const value = patch[key];
  const present = Object.hasOwn(target, key) ? target[key] : undefined;
  if (isRecord(value)) {
    const replaces = strategies(field).includes('replace') || !isRecord(present);
    setMember(target, key, mergeObject(shapeOf(field), replaces ? {} : present, value));
    return;
  }
  if (!Array.isArray(value)) {
    setMember(target, key, value);
    return;
  }
  const merges = field?.type === 'array' && strategies(field).includes('merge');
  if (!merges && Array.isArray(present)) {
    setMember(target, key, withoutDirectives(value));
    return;
  }
  const before = Array.isArray(present) ? present : [];
  const order = merges ? orderOf(patch, key) : undefined;
  // A list that the object lacks is taken as it is, so items with the same key all stay.
  const isNew = before.length === 0 && order === undefined;
  const list =
    !merges || isNew ? cleanList(field, value) : mergeList(field, before, { items: value, order });
  setMember(target, key, list);
}

type ListPatch = {
  readonly items: readonly unknown[];
  /** $setElementOrder of the patch; absent: the order of `items`. */
  readonly order: readonly unknown[] | undefined;
};

function mergeList(
  field: FieldSchema,
  before: readonly unknown[],
  { items, order }: ListPatch,
): unknown[] {
  if (items.some((item) => isRecord(item) && item[DIRECTIVE] === 'replace')) {
    return cleanList(field, items);
  }
  countMerged(Math.max(items.length, order?.length ?? 0));
  const { mergeKey } = field;
  if (order !== undefined) requireOrder(items, order, { mergeKey });
  const merged =
    mergeKey === undefined
      ? mergeScalars(before, items)
      : mergeItems({ items: field.items, mergeKey }, before, items);
  return orderElements(merged, { wanted: order ?? items, before, mergeKey });
}

function countMerged(items: number): void {
  mergedLeft -= items;
  if (mergedLeft >= 0) return;
  const text = `Request entity too large: a strategic merge patch may merge ${MERGED_MAX} list items; send several patches, or a merge patch`;
  throw failure(413, 'RequestEntityTooLarge', text);
}

type Keyed = { readonly items: FieldSchema | undefined; readonly mergeKey: string };

function mergeItems(
  { items, mergeKey }: Keyed,
  before: readonly unknown[],
  patch: readonly unknown[],
): unknown[] {
  const result = [...before];
  // Several items may have the same key; the first is merged, all are deleted.
  const places = new Map<string, number[]>();
  const remember = (id: unknown, at: number): void => {
    const key = identityOf(id);
    const known = places.get(key);
    if (known === undefined) places.set(key, [at]);
    else known.push(at);
  };
  before.forEach((one, at) => void (isRecord(one) && remember(one[mergeKey], at)));
  const deleted = new Set<number>();
  for (const item of patch) {
    if (!isRecord(item)) throw badRequest(`expected an object in a list merged by ${mergeKey}`);
    const id = idOf(item, mergeKey);
    const key = identityOf(id);
    const found = places.get(key);
    if (item[DIRECTIVE] === 'delete') {
      for (const at of found ?? []) deleted.add(at);
      places.delete(key);
      continue;
    }
    const at = found?.[0] ?? result.length;
    const merged = mergeObject(shapeOf(items), (result[at] as Json | undefined) ?? {}, item);
    result[at] = merged;
    if (found === undefined) remember(id, at);
  }
  return deleted.size === 0 ? result : result.filter((_, at) => !deleted.has(at));
}

function mergeScalars(target: readonly unknown[], patch: readonly unknown[]): unknown[] {
  const result = [...target];
  const present = new Set(target.map(identityOf));
  for (const item of patch) {
    const identity = identityOf(item);
    if (present.has(identity)) continue;
    present.add(identity);
    result.push(item);
  }
  return result;
}

/** Removes directives and nulls from a list that is taken as a whole. */
function cleanList(field: FieldSchema | undefined, items: readonly unknown[]): unknown[] {
  return items
    .filter((item) => !isListDirective(item))
    .map((item) =>
      isRecord(item) ? mergeObject(shapeOf(field?.items), {}, item) : cloneJson(item),
    );
}

/** A copy without directives. Nulls stay: in a map they decode to the zero value. */
function withoutDirectives(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.filter((item) => !isListDirective(item)).map(withoutDirectives);
  }
  if (!isRecord(value)) return value;
  const copy: Json = {};
  for (const key of Object.keys(value)) {
    if (!isDirectiveKey(key)) setMember(copy, key, withoutDirectives(value[key]));
  }
  return copy;
}

const isListDirective = (item: unknown): boolean =>
  isRecord(item) && (item[DIRECTIVE] === 'delete' || item[DIRECTIVE] === 'replace');

const isDirectiveKey = (key: string): boolean =>
  key === DIRECTIVE ||
  key === RETAIN_KEYS ||
  key.startsWith(ELEMENT_ORDER) ||
  key.startsWith(DELETE_FROM_LIST);

function deleteFromList(target: Json, key: string, items: unknown): void {
  if (!Array.isArray(items)) throw badRequest(`${DELETE_FROM_LIST}${key} must be a list`);
  const present = target[key];
  if (!Array.isArray(present)) return;
  countMerged(items.length);
  const deleted = new Set(items.map(identityOf));
  target[key] = present.filter((one) => !deleted.has(identityOf(one)));
}

function retainKeys(target: Json, patch: Json): void {
  const names = patch[RETAIN_KEYS];
  if (names === undefined) return;
  if (!Array.isArray(names)) throw badRequest(`${RETAIN_KEYS} must be a list of field names`);
  const retained = new Set<unknown>(names);
  for (const key of Object.keys(patch)) {
    const directive = key.startsWith('$');
    if (!directive && patch[key] !== null && !retained.has(key)) {
      throw badRequest(`${RETAIN_KEYS} does not name the field ${key} that the patch sets`);
    }
  }
  for (const key of Object.keys(target)) if (!retained.has(key)) delete target[key];
}

/** Sorts a list that the patch does not change otherwise. */
function orderList(shape: Shape, { target, patch, key }: FieldPair): void {
  const wanted = orderOf(patch, key) ?? [];
  const before = target[key];
  if (!Array.isArray(before) || Array.isArray(patch[key])) return;
  countMerged(wanted.length);
  const mergeKey = fieldOf(shape, key)?.mergeKey;
  target[key] = orderElements(before, { wanted, before, mergeKey });
}

function orderOf(patch: Json, key: string): readonly unknown[] | undefined {
  const order = patch[`${ELEMENT_ORDER}${key}`];
  if (order === undefined || Array.isArray(order)) return order;
  throw badRequest(`expected a []interface {}, but received a ${jsonType(order)}`);
}

function fieldOf(shape: Shape, key: string): FieldSchema | undefined {
  if (shape.values !== undefined) return shape.values;
  if (shape.ref === undefined) return undefined;
  const { fields } = typeSchema(shape.ref);
  return Object.hasOwn(fields, key) ? fields[key] : undefined;
}

function shapeOf(field: FieldSchema | undefined): Shape {
  return { ref: field?.ref, values: field?.type === 'map' ? field.values : undefined };
}

function strategies(field: FieldSchema | undefined): readonly string[] {
  return field?.patch?.split(',') ?? [];
}

function without(record: Json, key: string): Json {
  const { [key]: _dropped, ...rest } = record;
  return rest;
}

function unknownDirective(patch: Json): Error {
  return badRequest(`unknown patch type: ${goText(patch[DIRECTIVE])} in map: ${goText(patch)}`);
}
