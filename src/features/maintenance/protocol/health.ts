/** The order by which the leader asks for a node's health, before and after the node's upgrade. */

import * as v from 'valibot';
import { declareOrder } from '../../../actors/orders/order.ts';
import { type Infer, listOf, matching } from '../../../lib/schema.ts';

export type OwnHealth = Infer<typeof HEALTH_ORDER.answer>;

export const FAULTS_MAX = 64;

const word = matching(/^[ -~]{1,64}$/);

export const HEALTH_ORDER = declareOrder({
  actor: 'upgrade-health',
  body: v.object({}),
  answer: v.object({
    /** Differs after each start of the process. */
    incarnation: word,
    /** The names of the checks of `skein status` that fail or warn. */
    faults: listOf(word, FAULTS_MAX),
  }),
  deadlineMs: 10_000,
  reachesWitnesses: true,
  formerly: { method: 'upgrade.health' },
});
