/**
 * Specs that are embedded in a Schedule or in a Workflow template. The holder has a type, such as
 * PodChaos, and the spec is in the field for that type, such as `podChaos`.
 */

import { forbidden, required } from '../../../resources/common/field-errors.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { ExperimentKind } from './kinds.ts';
import type { EmbeddedSpec } from './rules.ts';

/** The field that holds the spec of each kind. */
export const EMBEDDING_FIELDS = {
  PodChaos: 'podChaos',
  NetworkChaos: 'networkChaos',
  StressChaos: 'stressChaos',
  DNSChaos: 'dnsChaos',
  HTTPChaos: 'httpChaos',
  IOChaos: 'ioChaos',
  TimeChaos: 'timeChaos',
  Schedule: 'schedule',
  Workflow: 'workflow',
  GameDay: 'gameDay',
  StatusCheck: 'statusCheck',
} as const satisfies Partial<Record<ExperimentKind, string>>;

export type EmbeddedKind = keyof typeof EMBEDDING_FIELDS;

/** Returns the spec that `holder` embeds for `kind`. */
export function specIn(holder: object, kind: EmbeddedKind): Record<string, unknown> | undefined {
  return (holder as Record<string, Record<string, unknown>>)[EMBEDDING_FIELDS[kind]];
}

/**
 * Checks that `holder` sets the embedding field of `type`, and that of no other kind in `kinds`.
 */
export function validateEmbedding(
  holder: object,
  { type, kinds }: { readonly type: string; readonly kinds: readonly EmbeddedKind[] },
  field: string,
): FieldError[] {
  return kinds.flatMap((kind) => {
    const at = `${field}.${EMBEDDING_FIELDS[kind]}`;
    const isSet = specIn(holder, kind) !== undefined;
    if (kind === type) return isSet ? [] : [required(at, `type ${type} needs its spec here`)];
    return isSet
      ? [forbidden(at, `type ${type} would ignore it: remove it, or change the type`)]
      : [];
  });
}

/** Returns the spec that `holder` embeds for `kind`, with its field path, or an empty list. */
export function embeddedIn(holder: object, kind: EmbeddedKind, field: string): EmbeddedSpec[] {
  const spec = specIn(holder, kind);
  return spec === undefined ? [] : [{ kind, spec, field: `${field}.${EMBEDDING_FIELDS[kind]}` }];
}
