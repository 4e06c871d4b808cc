/** The values of a custom resource as CEL sees them: converted by their schema, when read. */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import {
  fromJson,
  JsonMap,
  type JsonObject,
  STEPS_PER_CONVERSION,
  toJson,
} from '../../cel/json.ts';
import { Duration, parseTimestamp } from '../../cel/library/time.ts';
import { escapedName, unescapedName } from '../../cel/syntax/names.ts';
import { CelMap, fail, type List, unorderedLists, type Value } from '../../cel/values.ts';
import { identityOf } from '../../common/equality.ts';
import { durationFormatNanos } from '../../patterns/formats.ts';
import type { SchemaNode } from '../../schema-types.ts';
import { memberNode } from '../schema.ts';

/** An object with declared fields: their names are escaped, and null counts as absent. */
class Fields extends JsonMap {
  #keys: List | undefined;

  override keys(): List {
    this.#keys ??= super
      .keys()
      .map((name) => escapedName(String(name)))
      .filter((key) => super.get(key) !== null);
    return this.#keys;
  }

  override get(key: Value): Value | undefined {
    return super.get(key) ?? undefined;
  }

  protected override nameOf(key: string): string {
    return unescapedName(key);
  }
}

/**
 * Converts JSON that `node` describes. Throws Failure for a malformed time. With `isLegacy`, the
 * format `datetime` is a timestamp, as rules stored by release 0.2 expect.
 */
export function celValue(json: unknown, node: SchemaNode | undefined, isLegacy: boolean): Value {
  if (node === undefined || json === null) return fromJson(json);
  spend(STEPS_PER_CONVERSION);
  if (typeof json === 'string') {
    const { format } = node.source;
    return node.type === 'string'
      ? textValue(json, isLegacy && format === 'datetime' ? 'date-time' : format)
      : json;
  }
  if (typeof json !== 'object') return node.type === 'number' ? Number(json) : fromJson(json);
  if (Array.isArray(json)) {
    const list = json.map((item) => celValue(item, node.items, isLegacy));
    if (node.listType !== 'atomic') unorderedLists.set(list, (item) => itemIdentity(item, node));
    return list;
  }
  const convert = (member: unknown, name: string) =>
    celValue(member, memberNode(node, name), isLegacy);
  return new (node.properties.size > 0 ? Fields : JsonMap)(json as JsonObject, convert);
}

function textValue(text: string, format: string | undefined): Value {
  switch (format) {
    case 'date':
      return parseTimestamp(`${text}T00:00:00Z`);
    case 'date-time':
      return parseTimestamp(text.toUpperCase());
    case 'duration':
      return new Duration(durationFormatNanos(text) ?? fail(`Invalid duration ${text}`));
    case 'byte':
      spend(text.length / 8);
      return Buffer.from(text, 'base64');
    default:
      return text;
  }
}

function itemIdentity(item: Value, { listType, listMapKeys }: SchemaNode): string {
  const isKeyed = listType === 'map' && item instanceof CelMap;
  return identityOf(
    toJson(isKeyed ? listMapKeys.map((key) => item.get(escapedName(key)) ?? null) : item),
  );
}
