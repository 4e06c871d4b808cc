/**
 * Reviews a spec and the specs embedded in it: sets defaults, finds errors, and collects the rights
 * that the author needs.
 */

import { forbidden, tooLong } from '../../../resources/common/field-errors.ts';
import { applyDefaults } from '../../../resources/custom/defaults.ts';
import { prune } from '../../../resources/custom/prune.ts';
import { compileSchema } from '../../../resources/custom/schema.ts';
import { validateValue } from '../../../resources/custom/validate.ts';
import type { SchemaNode } from '../../../resources/schema-types.ts';
import type { FieldError } from '../../../resources/types.ts';
import { specSchemaOf } from './declarations.ts';
import { validateDuration } from './duration.ts';
import { CHAOS_KINDS, type ExperimentKind, isPodFaultKind } from './kinds.ts';
import { RULES } from './registry.ts';
import { type Access, asAdministrator, type EmbeddedSpec } from './rules.ts';
import type { PodFaultSpec, PodSelector } from './schemas/pod-faults.ts';
import { namespacesOf, validatePodSelector } from './selector.ts';

export type Review = {
  readonly errors: FieldError[];
  readonly warnings: string[];
  /** The rights that the author needs. Complete only if there are no errors. */
  readonly needs: Access[];
  /**
   * The namespaces that must have opted in to chaos, each with the path of a field that names it.
   */
  readonly namespaces: Map<string, string>;
};

/**
 * Specs are limited because the review blocks the event loop, and because every target node gets a
 * copy of the spec.
 */
const SPEC_BYTES_MAX = 128 * 1024;

const compiled = new Map<ExperimentKind, SchemaNode>();

/** Reviews the spec of an object in `namespace` ('' for none). Sets its defaults in place. */
export function reviewSpec(kind: ExperimentKind, spec: unknown, namespace: string): Review {
  const review: Review = { errors: [], warnings: [], needs: [], namespaces: new Map() };
  if (JSON.stringify(spec).length > SPEC_BYTES_MAX)
    review.errors.push(tooLong('spec', SPEC_BYTES_MAX));
  else visit({ kind, spec, field: 'spec' }, namespace, review);
  return review;
}

function visit(part: EmbeddedSpec, namespace: string, review: Review): void {
  const { kind, spec, field } = part;
  const rules = RULES[kind];
  const misfits = fitToSchema(part);
  // The kind's rules assume that the spec fits its schema, so do not run them otherwise.
  if (misfits.length > 0) return void review.errors.push(...misfits.slice(0, 1_000));
  const errors = [
    ...(isPodFaultKind(kind) ? visitPodFault(part, namespace, review) : []),
    ...rules.validate(spec, field),
  ];
  for (const error of errors) review.errors.push(error);
  for (const { path, why } of rules.ignored?.(spec) ?? []) {
    review.warnings.push(`${field}.${path} is ignored: ${why}`);
  }
  if (kind === 'NodeChaos') review.needs.push(asAdministrator(field, 'a NodeChaos disturbs nodes'));
  else if (field !== 'spec') review.needs.push(toCreate(kind, namespace, field));
  if (errors.length === 0) review.needs.push(...(rules.needs?.(spec, field, namespace) ?? []));
  for (const inner of rules.embedded?.(spec, field) ?? []) visit(inner, namespace, review);
}

/** Sets the schema's defaults; returns unknown fields, and values that the schema does not allow. */
function fitToSchema({ kind, spec, field }: EmbeddedSpec): FieldError[] {
  // Wrap the spec in an object. At the root of a schema, fields named `kind` or `metadata` get
  // special treatment; below the root they are ordinary fields.
  const root =
    compiled.get(kind) ??
    compileSchema({ type: 'object', properties: { spec: specSchemaOf(kind) } });
  compiled.set(kind, root);
  applyDefaults({ spec }, root);
  const unknown = prune({ spec: structuredClone(spec) }, root).map((path) =>
    forbidden(
      field + path.slice('spec'.length),
      `a ${kind} has no such field: \`kubectl explain ${CHAOS_KINDS[kind]} --recursive\` lists those it has`,
    ),
  );
  return [...unknown, ...validateValue(spec, root.properties.get('spec') ?? root, field)];
}

function visitPodFault(part: EmbeddedSpec, namespace: string, review: Review): FieldError[] {
  const { kind, field } = part;
  const spec = part.spec as PodFaultSpec & { target?: PodSelector };
  const selectors: [PodSelector, string][] = [[spec, field]];
  if (kind === 'NetworkChaos' && spec.target) selectors.push([spec.target, `${field}.target`]);
  for (const [{ selector }, at] of selectors) {
    if (!selector.namespaces?.length) Object.assign(selector, { namespaces: [namespace] });
    for (const name of new Set(namespacesOf(selector))) {
      if (!review.namespaces.has(name)) review.namespaces.set(name, `${at}.selector`);
      review.needs.push(toCreate(kind, name, `${at}.selector`));
    }
  }
  const remote =
    'Skein disturbs only its own cluster: apply the experiment there, without this field';
  return [
    ...selectors.flatMap(([selector, at]) => validatePodSelector(selector, at)),
    ...validateDuration(spec.duration, `${field}.duration`),
    ...(spec.remoteCluster ? [forbidden(`${field}.remoteCluster`, remote)] : []),
  ];
}

function toCreate(kind: ExperimentKind, namespace: string, field: string): Access {
  const [resource = '', ...group] = CHAOS_KINDS[kind].split('.');
  const why = `it runs a ${kind} there`;
  return { field, verb: 'create', group: group.join('.'), resource, namespace, why };
}
