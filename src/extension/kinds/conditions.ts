/** `status.conditions` of Skein's own kinds. */

import * as v from 'valibot';
import { integer, object, text } from '../../resources/declared/schema.ts';

/** As metav1.Condition, with fewer required fields. */
export const CONDITION = object({
  'type!': text(),
  'status!': text(),
  reason: text(),
  message: text(),
  lastTransitionTime: text(),
  observedGeneration: integer(),
});

export const CONDITIONS = v.array(CONDITION);

/** The JSONPath of the condition Healthy. */
export const HEALTHY_PATH = '.status.conditions[?(@.type=="Healthy")]';

export const HEALTHY_COLUMN = {
  name: 'Healthy',
  type: 'string',
  jsonPath: `${HEALTHY_PATH}.status`,
};
