/** `status.conditions` in the definitions of Skein's own kinds. */

const TEXT = { type: 'string' };

/** A list of metav1.Condition. */
export const CONDITIONS_SCHEMA = {
  type: 'array',
  items: {
    type: 'object',
    required: ['type', 'status'],
    properties: {
      type: TEXT,
      status: TEXT,
      reason: TEXT,
      message: TEXT,
      lastTransitionTime: TEXT,
      observedGeneration: { type: 'integer' },
    },
  },
};

/** The printer column of the condition Healthy. */
export const HEALTHY_COLUMN = {
  name: 'Healthy',
  type: 'string',
  jsonPath: '.status.conditions[?(@.type=="Healthy")].status',
};
