/** The parts that the schemas of several kinds have. */

import {
  about,
  choice,
  type Fields,
  list,
  map,
  object,
  type Schema,
} from '../../../../resources/apiextensions/schema-builders.ts';
import { SELECTOR_MODES } from '../selector.ts';

export const string: Schema = { type: 'string' };
export const integer: Schema = { type: 'integer' };
export const boolean: Schema = { type: 'boolean' };
export const strings = list(string);
export const stringMap = map(string);

/** An object with any fields: a status, or an embedded spec, which has the schema of its own kind. */
export const anything: Schema = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };

export const duration = about(
  'How long it lasts, such as 30s. Default: until it is deleted.',
  string,
);

const MODE: Fields = {
  'mode!': about('How many of the matches are chosen.', choice(...SELECTOR_MODES)),
  value: about('The number or percentage for the mode.', string),
};

export const POD_SELECTOR: Fields = {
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
      pods: map(strings),
    }),
  ),
  ...MODE,
};
