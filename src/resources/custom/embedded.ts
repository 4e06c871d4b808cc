/**
 * Embedded resources (`x-kubernetes-embedded-resource`): each needs apiVersion and kind, and valid
 * metadata.
 */
import { invalid, required } from '../common/field-errors.ts';
import { validateObjectMeta } from '../common/metadata-validation.ts';
import { dns1035LabelProblems } from '../common/names-validation.ts';
import type { SchemaNode } from '../schema-types.ts';
import type { FieldError, ObjectMeta } from '../types.ts';
import { memberNode } from './schema.ts';

type Json = Readonly<Record<string, unknown>>;

const MIXED_CASE = 'may have mixed case, but should otherwise match: ';

/** Validates the resources embedded in `value`, which stands at `path` and may be one itself. */
export function embeddedErrors(value: unknown, node: SchemaNode, path: string): FieldError[] {
  if (!node.hasEmbedded || typeof value !== 'object' || value === null) return [];
  if (Array.isArray(value)) {
    const { items } = node;
    if (items === undefined) return [];
    return value.flatMap((item, index) => embeddedErrors(item, items, `${path}[${index}]`));
  }
  const errors = node.embedded ? resourceErrors(value as Json, path === '' ? '' : `${path}.`) : [];
  for (const [name, inner] of Object.entries(value)) {
    const below = memberNode(node, name);
    if (below === undefined) continue;
    errors.push(...embeddedErrors(inner, below, path === '' ? name : `${path}.${name}`));
  }
  return errors;
}

/**
 * Validates apiVersion, kind and metadata of one resource; `prefix` is the prefix of field paths.
 */
function resourceErrors(object: Json, prefix: string): FieldError[] {
  const { apiVersion, kind, metadata } = object;
  const errors: FieldError[] = [];
  if (apiVersion === undefined) errors.push(required(`${prefix}apiVersion`));
  else if (apiVersion === '') {
    errors.push(invalid(`${prefix}apiVersion`, apiVersion, 'must not be empty'));
  } else if (String(apiVersion).split('/').length > 2) {
    const detail = `unexpected GroupVersion string: ${apiVersion}`;
    errors.push(invalid(`${prefix}apiVersion`, apiVersion, detail));
  }
  if (kind === undefined) errors.push(required(`${prefix}kind`));
  else if (kind === '') errors.push(invalid(`${prefix}kind`, kind, 'must not be empty'));
  else {
    const problems = dns1035LabelProblems(String(kind).toLowerCase());
    if (problems.length > 0) {
      errors.push(invalid(`${prefix}kind`, kind, MIXED_CASE + problems.join(',')));
    }
  }
  if (typeof metadata !== 'object' || metadata === null) return errors;
  const meta = metadata as Partial<ObjectMeta>;
  // An embedded resource is not stored on its own, so its name and namespace are optional.
  const rules = { nameRule: 'path-segment', namespaced: (meta.namespace ?? '') !== '' } as const;
  const named = { ...meta, name: meta.name || 'unnamed' };
  return [...errors, ...validateObjectMeta(named, { ...rules, field: `${prefix}metadata` })];
}
