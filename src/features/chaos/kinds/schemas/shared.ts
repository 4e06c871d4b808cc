/** The parts that the schemas of several kinds have. */

import * as v from 'valibot';
import {
  about,
  anyObject,
  choice,
  list,
  map,
  object,
} from '../../../../resources/declared/schema.ts';
import type { LabelSelectorRequirement } from '../../../../resources/generated/kinds.ts';

/** The type of a spec whose defaults may be missing. */
export type Spec<S extends v.GenericSchema> = FromJson<v.InferInput<S>>;

/** The type of a spec whose defaults have been applied. */
export type DefaultedSpec<S extends v.GenericSchema> = FromJson<v.InferOutput<S>>;

/**
 * Makes a type deeply read-only, and removes `undefined`, which JSON lacks. Label selector
 * requirements stay mutable, because Skein's selector functions take mutable lists.
 */
type FromJson<T> = T extends LabelSelectorRequirement[]
  ? T
  : T extends object
    ? { readonly [K in keyof T]: FromJson<Exclude<T[K], undefined>> }
    : T;

export const SELECTOR_MODES = [
  'one',
  'all',
  'fixed',
  'fixed-percent',
  'random-max-percent',
] as const;

export const string = v.string();
export const strings = list(string);
export const stringMap = map(string);

/** An object with any fields: a status, or an embedded spec, which has the schema of its own kind. */
export const anything = anyObject();

export const duration = about(
  'How long the fault or check lasts, such as 30s. Default: no time limit. For pod-kill and container-kill, this is how long to wait for a target, by default one minute.',
  string,
);

export const POD_SELECTOR = {
  'selector!': about(
    "Selects the candidate pods, from which the field mode chooses. Default: all pods in the experiment's namespace.",
    object({
      namespaces: strings,
      labelSelectors: stringMap,
      expressionSelectors: list(object({ 'key!': string, 'operator!': string, values: strings })),
      annotationSelectors: stringMap,
      fieldSelectors: stringMap,
      podPhaseSelectors: strings,
      nodes: strings,
      nodeSelectors: stringMap,
      // Pod names by namespace. If this is not empty, all other fields are ignored, as in Chaos
      // Mesh.
      pods: map(strings),
    }),
  ),
  'mode!': about(
    'How many of the pods that match the selector are chosen: one, all, the number in the field value (fixed), the percentage in value (fixed-percent), or a random percentage up to value (random-max-percent).',
    choice(...SELECTOR_MODES),
  ),
  value: about(
    'The number of pods for the mode fixed, or the percentage of pods for the modes fixed-percent and random-max-percent. Write it as a string without a percent sign, such as "2".',
    string,
  ),
};
