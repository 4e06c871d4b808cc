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
  'How long it lasts, such as 30s. Default: until it is deleted.',
  string,
);

export const POD_SELECTOR = {
  'selector!': about(
    'The pods to choose from. Default: all in the namespace of the experiment.',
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
  'mode!': about('How many of the matches are chosen.', choice(...SELECTOR_MODES)),
  value: about('The number or percentage for the mode.', string),
};
