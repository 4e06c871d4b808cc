/** Specs inside a Schedule or a template of a Workflow: a type, and the one field that it names. */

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

/** The spec of that kind in `holder`. */
export function specIn(holder: object, kind: EmbeddedKind): Record<string, unknown> | undefined {
  return (holder as Record<string, Record<string, unknown>>)[EMBEDDING_FIELDS[kind]];
}

/** Of the fields for `kinds`, that of `type` must be set, and no other. */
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

/** The spec of that kind in `holder` with its path, if it is there. */
export function embeddedIn(holder: object, kind: EmbeddedKind, field: string): EmbeddedSpec[] {
  const spec = specIn(holder, kind);
  return spec === undefined ? [] : [{ kind, spec, field: `${field}.${EMBEDDING_FIELDS[kind]}` }];
}
