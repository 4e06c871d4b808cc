/** The conditions of the fleet's kinds. Pure. */

import type * as v from 'valibot';
import { CONDITIONS, HEALTHY_PATH } from '../../../extension/kinds/conditions.ts';
import type { Schema } from '../../../resources/declared/schema.ts';
import type { Condition } from '../../../resources/generated/kinds.ts';
import { CONNECTED } from './names.ts';

/**
 * The CRD requires only two fields of a condition, but the fleet always writes all of them, so this
 * schema has the type of a full Condition.
 */
export const FULL_CONDITIONS = CONDITIONS as Schema as v.GenericSchema<Condition[]>;

export const CONNECTED_COLUMN = {
  name: 'Connected',
  type: 'string',
  jsonPath: `.status.conditions[?(@.type=="${CONNECTED}")].status`,
};

export const MESSAGE_COLUMN = {
  name: 'Message',
  type: 'string',
  jsonPath: `${HEALTHY_PATH}.message`,
  priority: 1,
};
