/**
 * Pruning removes unknown fields before an object is stored. If they were kept, a later version of
 * the schema could give the unvalidated values a meaning.
 */
import { checkStructure } from '../common/decode.ts';
import type { SchemaNode, StructureProblem } from '../schema-types.ts';
import { META_FIELDS } from './schema.ts';

type Json = Record<string, unknown>;

const META_SCHEMA = 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta';

/**
 * Prunes fields that `root` does not declare, in place; explicitly forbidden ones are left for
 * validation to refuse. Returns the pruned paths: `spec.foo`, `spec.list[0].bar`.
 */
export function prune(object: object, root: SchemaNode): string[] {
  const gone: string[] = [];
  pruneObject(object as Json, root, { path: '', isResource: true, gone });
  return gone;
}

type Position = { readonly path: string; readonly isResource: boolean; readonly gone: string[] };

function pruneObject(object: Json, node: SchemaNode | undefined, position: Position): void {
  const { path, isResource, gone } = position;
  for (const key of Object.keys(object)) {
    if (isResource && META_FIELDS.has(key)) continue;
    const at = path === '' ? key : `${path}.${key}`;
    const known = node?.properties.get(key);
    const value = object[key];
    if (known !== undefined) pruneValue(value, known, at, gone);
    else if (node?.additional !== undefined) {
      pruneValue(value, node.additional === 'any' ? undefined : node.additional, at, gone);
    } else if (node?.preservesUnknown !== true && node?.open !== false) {
      delete object[key];
      gone.push(at);
    }
  }
}

function pruneValue(
  value: unknown,
  node: SchemaNode | undefined,
  path: string,
  gone: string[],
): void {
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value)) {
    if (node?.preservesUnknown === true && node.items === undefined) return;
    for (let index = 0; index < value.length; index += 1) {
      // Skip scalars before building their paths. For a long list, building those strings would
      // take longer than the rest of the pruning.
      if (typeof value[index] !== 'object') continue;
      pruneValue(value[index], node?.items, `${path}[${index}]`, gone);
    }
    return;
  }
  pruneObject(value as Json, node, { path, isResource: node?.embedded === true, gone });
}

/**
 * Coerces the metadata of an object, and of all embedded resources, to ObjectMeta. `problems` are
 * worded as for every other object.
 */
export function coerceMetadata(object: object, root: SchemaNode): StructureProblem[] {
  const problems: StructureProblem[] = [];
  coerceResource(object as Json, '', problems);
  coerceBelow(object, root, '', problems);
  return problems;
}

function coerceResource(object: Json, path: string, problems: StructureProblem[]): void {
  const { metadata } = object;
  const at = path === '' ? 'metadata' : `${path}.metadata`;
  if (metadata === undefined) return;
  const given = JSON.stringify(metadata);
  for (const problem of checkStructure(metadata, META_SCHEMA)) {
    const inner = problem.path === '' ? at : `${at}.${problem.path}`;
    const message =
      problem.kind === 'unknown'
        ? `unknown field ${JSON.stringify(inner)}`
        : `${path === '' ? '' : `${at}: Invalid value: ${given}: `}${problem.message}`;
    problems.push({ ...problem, path: inner, message });
  }
}

/** apiVersion and kind of an embedded resource must be strings, if present. */
function coerceEmbedded(object: Json, path: string, problems: StructureProblem[]): void {
  for (const name of ['apiVersion', 'kind']) {
    const value = object[name];
    if (value === undefined || typeof value === 'string') continue;
    const at = `${path}.${name}`;
    const message = `${at}: Invalid value: ${JSON.stringify(value)}: must be a string`;
    problems.push({ kind: 'type', path: at, message });
  }
  if (object['metadata'] === null) object['metadata'] = {};
  coerceResource(object, path, problems);
}

function coerceBelow(
  value: unknown,
  node: SchemaNode | undefined,
  path: string,
  problems: StructureProblem[],
): void {
  if (node?.hasEmbedded !== true || typeof value !== 'object' || value === null) return;
  if (node.embedded && path !== '' && !Array.isArray(value)) {
    coerceEmbedded(value as Json, path, problems);
  }
  if (Array.isArray(value)) {
    value.forEach((item, index) => {
      coerceBelow(item, node.items, `${path}[${index}]`, problems);
    });
    return;
  }
  for (const [key, inner] of Object.entries(value)) {
    const below = node.properties.get(key) ?? node.additional;
    if (below === undefined || below === 'any') continue;
    coerceBelow(inner, below, path === '' ? key : `${path}.${key}`, problems);
  }
}
