/** What the leader and a node say to each other about a reboot. */

import * as v from 'valibot';
import { declareOrder } from '../../../actors/orders/order.ts';
import type { Infer } from '../../../lib/schema.ts';

export type RebootOrder = Infer<typeof REBOOT_ORDER.body>;
export type RebootReport = Infer<typeof REBOOT_ORDER.answer>;

export const REFUSAL_CHARACTERS_MAX = 500;

const shortText = v.pipe(v.string(), v.maxLength(REFUSAL_CHARACTERS_MAX));

/**
 * Asks a node for its report. If `endBoot` is the machine's current boot ID, it also asks the node
 * to reboot. The order is safe to repeat.
 */
export const REBOOT_ORDER = declareOrder({
  actor: 'rebooter',
  body: v.object({ endBoot: v.optional(shortText) }),
  answer: v.object({
    bootId: shortText,
    /** True while /run/reboot-required exists, or dnf asks for a reboot. */
    isRequired: v.boolean(),
    /** Why the node cannot reboot its machine. */
    refusal: v.optional(shortText),
  }),
  deadlineMs: 10_000,
  formerly: { method: 'reboot.order' },
});
