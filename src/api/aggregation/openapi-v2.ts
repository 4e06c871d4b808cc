/**
 * Cuts one group version out of a backend's OpenAPI v2 document. kubectl and Helm refuse the whole
 * merged document over one schema that they cannot read, so such a part is refused here. Pure.
 */

import { createHash } from 'node:crypto';
import { isRecord } from '../../lib/is-record.ts';
import type { V2Part } from '../openapi/document-writer.ts';
import { record } from '../openapi/gnostic-writer.ts';
import { memberText } from '../openapi/members.ts';
import { encodeV2 } from '../openapi/v2-protobuf.ts';

const DEFINITIONS = '#/definitions/';
const PARAMETERS = '#/parameters/';
const TYPES: readonly unknown[] = ['object', 'array', 'string', 'number', 'integer', 'boolean'];
/**
 * Maximum size of a part. Shared parameters are inlined at each use, and each use counts twice
 * toward this limit: on its own, and within the text of its path.
 */
const PART_BYTES_MAX = 32 * 1024 * 1024;

/** The paths below `prefix` and the definitions that they reach, in steps. Throws if malformed. */
export function* extractPart(document: unknown, prefix: string): Generator<void, V2Part> {
  const source = record(document);
  const reached = new Set<string>();
  const digest = createHash('sha256');
  let bytes = 0;
  /**
   * The JSON text of a value. Records the definitions that it refers to, and inlines shared
   * parameters if `hasParameters` is set. Throws for any other reference.
   */
  const textOf = (whole: object, hasParameters: boolean): string => {
    const text = JSON.stringify(whole, (_key, value: unknown) => {
      const reference = isRecord(value) ? value['$ref'] : undefined;
      if (typeof reference !== 'string') return value;
      if (hasParameters && reference.startsWith(PARAMETERS)) {
        const parameter = memberOf(source['parameters'], reference.slice(PARAMETERS.length));
        // Checked and counted at each use, before the text of the path grows by it.
        textOf(parameter, false);
        return parameter;
      }
      if (!reference.startsWith(DEFINITIONS)) throw new Error(`unknown reference ${reference}`);
      reached.add(reference.slice(DEFINITIONS.length));
      return value;
    });
    bytes += text.length;
    if (bytes > PART_BYTES_MAX) throw new Error(`more than ${PART_BYTES_MAX} bytes`);
    return text;
  };
  const write = (section: 'paths' | 'definitions', name: string): Buffer => {
    const text = textOf(memberOf(source[section], name), section === 'paths');
    // Encode to protobuf as a check, so that an invalid part fails here and does not break the
    // merged document later.
    encodeV2({ [section]: { [name]: JSON.parse(text) } });
    digest.update(name).update(text);
    return memberText(name, text);
  };
  const paths = new Map<string, Buffer>();
  for (const path of Object.keys(record(source['paths']))) {
    if (path.startsWith(`${prefix}/`)) paths.set(path, write('paths', path));
    yield;
  }
  const definitions = new Map<string, Buffer>();
  // The set grows while it is read.
  for (const name of reached) {
    checkSchema(memberOf(source['definitions'], name), name);
    definitions.set(name, write('definitions', name));
    yield;
  }
  return { paths, definitions, etag: digest.digest('hex') };
}

function memberOf(section: unknown, name: string): object {
  const member = Object.hasOwn(record(section), name) ? record(section)[name] : undefined;
  if (!isRecord(member)) throw new Error(`${name} is not defined`);
  return member;
}

function checkSchema(schema: unknown, at: string): void {
  if (!isRecord(schema)) throw new Error(`${at} is no schema`);
  const { type, items, properties, additionalProperties, $ref } = schema;
  if (type !== undefined && !TYPES.includes(type)) throw new Error(`${at} has an unknown type`);
  if ($ref !== undefined && (type ?? properties) !== undefined) {
    throw new Error(`${at} has both a reference and a type`);
  }
  if (type === 'array') checkSchema(items, `${at}.items`);
  if (isRecord(additionalProperties)) checkSchema(additionalProperties, `${at}.*`);
  for (const [name, one] of Object.entries(record(properties))) checkSchema(one, `${at}.${name}`);
}
