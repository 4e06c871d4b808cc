/**
 * Writes the text of an OpenAPI document kind by kind: with hundreds of large custom resources it
 * has tens of megabytes, which would block the event loop and exceed the memory as one value.
 */

import type { ReviewResource } from '../auth/reviews.ts';
import type { Serving } from '../discovery/catalog.ts';
import type { Dialect } from './custom-schemas.ts';
import { type Members, memberText, objectPieces, type Pause, packMembers } from './members.ts';
import { PathWriter } from './paths.ts';
import { SchemaCollector } from './schemas.ts';

/** A part of a document: some of its paths and definitions. */
export type Part = { readonly paths: Members; readonly definitions: Members };

/** The part that an aggregated API contributes to the version 2 document. */
export type V2Part = Part & { readonly etag: string };

export type WriterOptions = {
  readonly dialect: Dialect;
  readonly info: object;
  readonly pause: Pause;
};

const SECURITY = {
  BearerToken: { type: 'apiKey', in: 'header', name: 'authorization', description: 'Bearer token' },
};

/** The part that describes `servings` and `reviews`, with all types that they refer to. */
export async function writePart(
  servings: Iterable<Serving>,
  { dialect, pause }: WriterOptions,
  reviews: readonly ReviewResource[] = [],
): Promise<Part> {
  const collector = new SchemaCollector(dialect);
  const writer = new PathWriter(dialect, collector);
  const paths = new Map<string, Buffer>();
  const definitions = new Map<string, Buffer>();
  for (const serving of servings) {
    await pause();
    for (const [path, item] of Object.entries(writer.paths(serving))) add(paths, path, item);
    for (const [name, schema] of collector.takeCustom()) add(definitions, name, schema);
  }
  for (const review of reviews) {
    for (const [path, item] of Object.entries(writer.reviewPaths(review))) add(paths, path, item);
  }
  for (const [name, schema] of collector.schemas()) {
    await pause();
    add(definitions, name, schema);
  }
  return { paths, definitions };
}

/**
 * Prepares a part for reuse in many documents: drops the definitions that `later` replaces, and
 * packs the paths and the definitions into one buffer each.
 */
export async function packPart(part: Part, pause: Pause, later?: Part): Promise<Part> {
  const own = [...part.definitions].filter(([name]) => !later?.definitions.has(name));
  return {
    paths: await packMembers([...part.paths], pause),
    definitions: await packMembers(own.sort(byName), pause),
  };
}

/**
 * The JSON text of a document, in pieces that share the memory of `parts`. Of entries with the same
 * name, that of the last part counts.
 */
export function documentPieces(parts: readonly Part[], { dialect, info }: WriterOptions): Buffer[] {
  const paths = new Map(parts.flatMap((part) => [...part.paths]));
  const schemas = new Map(parts.flatMap((part) => [...part.definitions]));
  const isV2 = dialect === 'v2';
  const head = isV2 ? { swagger: '2.0', info } : { openapi: '3.0.0', info };
  const tail = isV2
    ? { securityDefinitions: SECURITY, security: [{ BearerToken: [] }] }
    : { securitySchemes: SECURITY };
  return [
    Buffer.from(`${JSON.stringify(head).slice(0, -1)},"paths":`),
    ...objectPieces(paths),
    Buffer.from(isV2 ? ',"definitions":' : ',"components":{"schemas":'),
    ...objectPieces([...schemas].sort(byName)),
    Buffer.from(`,${JSON.stringify(tail).slice(1)}${isV2 ? '' : '}'}`),
  ];
}

function add(members: Map<string, Buffer>, name: string, value: unknown): void {
  members.set(name, memberText(name, JSON.stringify(value)));
}

function byName(a: readonly [string, Buffer], b: readonly [string, Buffer]): number {
  return a[0] < b[0] ? -1 : 1;
}
