/**
 * Writes the text of an OpenAPI document kind by kind: with hundreds of large custom resources it
 * has tens of megabytes, which would block the event loop and exceed the memory as one value.
 */

import type { Serving } from '../discovery/catalog.ts';
import type { Dialect } from './custom-schemas.ts';
import { PathWriter } from './paths.ts';
import { SchemaCollector } from './schemas.ts';

/** A share of a document: JSON texts by name. */
export type Part = {
  readonly paths: ReadonlyMap<string, Buffer>;
  readonly definitions: ReadonlyMap<string, Buffer>;
};

/** The share of an aggregated API in the version 2 document. */
export type V2Part = Part & { readonly etag: string };

export type WriterOptions = {
  readonly dialect: Dialect;
  readonly info: object;
  /** Yields to the event loop when due. */
  readonly pause: () => Promise<void>;
};

/** Copied between two looks at the time budget. */
const COPY_BYTES = 256 * 1024;
const SECURITY = {
  BearerToken: { type: 'apiKey', in: 'header', name: 'authorization', description: 'Bearer token' },
};

/** The part that describes `servings`, with all types that they refer to. */
export async function writePart(
  servings: Iterable<Serving>,
  { dialect, pause }: WriterOptions,
): Promise<Part> {
  const collector = new SchemaCollector(dialect);
  const writer = new PathWriter(dialect, collector);
  const paths = new Map<string, Buffer>();
  const definitions = new Map<string, Buffer>();
  for (const serving of servings) {
    await pause();
    for (const [path, item] of Object.entries(writer.paths(serving))) paths.set(path, json(item));
    for (const [name, schema] of collector.takeCustom()) definitions.set(name, json(schema));
  }
  for (const [name, schema] of collector.schemas()) {
    await pause();
    definitions.set(name, json(schema));
  }
  return { paths, definitions };
}

/** The JSON text of a document. Of entries with the same name, that of the last part counts. */
export async function writeDocument(
  parts: readonly Part[],
  { dialect, info, pause }: WriterOptions,
): Promise<Buffer> {
  const paths = new Map(parts.flatMap((part) => [...part.paths]));
  const schemas = new Map(parts.flatMap((part) => [...part.definitions]));
  const sorted = [...schemas].sort(([a], [b]) => (a < b ? -1 : 1));
  const isV2 = dialect === 'v2';
  const head = isV2 ? { swagger: '2.0', info } : { openapi: '3.0.0', info };
  const tail = isV2
    ? { securityDefinitions: SECURITY, security: [{ BearerToken: [] }] }
    : { securitySchemes: SECURITY };
  const pieces = [
    Buffer.from(`${JSON.stringify(head).slice(0, -1)},"paths":`),
    ...members(paths),
    Buffer.from(isV2 ? ',"definitions":' : ',"components":{"schemas":'),
    ...members(sorted),
    Buffer.from(`,${JSON.stringify(tail).slice(1)}${isV2 ? '' : '}'}`),
  ];
  const text = Buffer.allocUnsafeSlow(pieces.reduce((sum, { length }) => sum + length, 0));
  let end = 0;
  let pausedAt = 0;
  for (const piece of pieces) {
    end += piece.copy(text, end);
    if (end - pausedAt < COPY_BYTES) continue;
    pausedAt = end;
    await pause();
  }
  return text;
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** The text of a JSON object, from the texts of its members. */
function* members(entries: Iterable<readonly [name: string, text: Buffer]>): Generator<Buffer> {
  let before = '{';
  for (const [name, text] of entries) {
    yield Buffer.from(`${before}${JSON.stringify(name)}:`);
    yield text;
    before = ',';
  }
  yield Buffer.from(before === '{' ? '{}' : '}');
}
