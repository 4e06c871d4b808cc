/** The schema of a label selector in Skein's own kinds. Pure. */

import { checked, choice, list, map, object, rule, text } from '../../resources/declared/schema.ts';

const EXPRESSION = checked(
  object({
    'key!': text(1, 317),
    'operator!': choice('In', 'NotIn', 'Exists', 'DoesNotExist'),
    values: list(text(0, 63), 256, 1),
  }),
  rule(
    'In and NotIn need values, and the other operators take none',
    "has(self.values) == (self.operator in ['In', 'NotIn'])",
  ),
);

export const SELECTOR = object({
  matchLabels: map(text(0, 63), 16),
  matchExpressions: list(EXPRESSION, 16),
});
