/** `observedGeneration` in the status of a CustomResourceDefinition and in its conditions. Pure. */

import type { CustomResourceDefinition } from '../generated/kinds.ts';

type Status = NonNullable<CustomResourceDefinition['status']>;

/** Conditions that only the server sets. Clients may add and remove others. */
export const SERVER_CONDITIONS: ReadonlySet<string> = new Set([
  'NamesAccepted',
  'Established',
  'Terminating',
]);

/** The status, marked as describing `generation` of its definition. */
export function observedAt(status: Status, generation: Status['observedGeneration']): Status {
  if (generation === undefined) return status;
  const observed = { observedGeneration: generation };
  const conditions = (status.conditions ?? []).map((one) =>
    SERVER_CONDITIONS.has(one.type) ? { ...one, ...observed } : one,
  );
  return { ...status, ...observed, conditions };
}

/**
 * True if the status names another generation. Release 0.5.0 does not advance the field when it
 * changes the spec, and Flux and Helm wait until it has caught up.
 */
export function isStatusBehind({ metadata, status }: CustomResourceDefinition): boolean {
  const observed = status?.observedGeneration;
  return observed !== undefined && observed !== metadata.generation;
}
