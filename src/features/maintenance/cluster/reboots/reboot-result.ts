/** The annotation of a Node that says how its last attempt to reboot ended. Pure. */

import * as v from 'valibot';
import { readAnnotation, timestamp } from '../../../../../agents/common/node-maintenance.ts';
import type { Infer } from '../../../../lib/schema.ts';
import type { KubeObject } from '../../../../resources/types.ts';

export type RebootResult = Infer<typeof RESULT>;

export const RESULT_ANNOTATION = 'skein.io/reboot-result';

const RESULT = v.object({
  reason: v.picklist([
    'Rebooted',
    'RebootCancelled',
    'DrainTimedOut',
    'RebootFailed',
    'RebootStillRequired',
  ]),
  message: v.string(),
  time: timestamp,
  /** The node's boot ID when the attempt ended. */
  bootId: v.string(),
});

/** Undefined if it is absent or malformed. */
export const rebootResultOf = (node: Pick<KubeObject, 'metadata'>) =>
  readAnnotation(node, RESULT_ANNOTATION, RESULT);
