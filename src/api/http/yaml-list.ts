/**
 * Long lists as YAML, item by item: a hundred thousand objects at once would take half a minute.
 */

import { stringify } from 'yaml';
import { parseJson } from '../../lib/exact-json.ts';
import type { StoredObject } from '../../store/types.ts';
import type { Punctuation } from './list-bytes.ts';
import { YAML_STYLE } from './yaml.ts';

/** Larger items stay JSON, which is valid YAML: converting a megabyte would take a second. */
const BLOCK_BYTES_MAX = 32 * 1024;

type JsonListing = {
  readonly head: (itemsBytes: number) => Buffer;
  readonly bytesOf: (item: StoredObject) => Buffer;
  readonly punctuation: Punctuation;
};

/** Converts the parts of a JSON list to YAML. The list must not be empty. */
export function inYaml({ head, bytesOf, punctuation }: JsonListing): JsonListing {
  return {
    punctuation: { separator: Buffer.alloc(0), tail: Buffer.alloc(0) },
    head: (itemsBytes) => {
      const empty: unknown = parseJson(`${head(itemsBytes)}${punctuation.tail}`);
      // `items` is the last field, and still empty.
      return Buffer.from(stringify(empty, YAML_STYLE).replace(/ \[\]\n$/, '\n'));
    },
    bytesOf: (item) => {
      const json = bytesOf(item).toString();
      if (json.length > BLOCK_BYTES_MAX) return Buffer.from(`- ${json}\n`);
      const list = stringify({ items: [parseJson(json)] }, YAML_STYLE);
      return Buffer.from(list.slice(list.indexOf('\n') + 1));
    },
  };
}
