/** The conditions Connected and Healthy, which both a Site and a Hub object have. */

import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import type { EventRecorder } from '../../../../client/events.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { Condition } from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { Hub } from '../../kinds/hub.ts';
import type { Fault } from '../../kinds/messages.ts';
import { CONNECTED } from '../../kinds/names.ts';
import type { Site } from '../../kinds/site.ts';

export type Verdict = {
  /** Why there is no connection; undefined if there is one. */
  readonly offline: Fault | undefined;
  /** What a person should know; undefined if nothing. */
  readonly fault: Fault | undefined;
};

const ONLINE = { reason: 'Connected', message: 'The site is connected to the hub.' };

/** Returns Connected and Healthy, with the transition times of `object` where they are unchanged. */
export function conditionsFor(
  object: Pick<KubeObject, 'metadata'> & { readonly status?: unknown },
  { offline, fault }: Verdict,
  nowMs: number,
): Condition[] {
  const condition = (type: string, isTrue: boolean, { reason, message }: Fault) => ({
    type,
    status: isTrue ? 'True' : 'False',
    reason,
    message,
    observedGeneration: object.metadata.generation,
  });
  const conditions = [
    condition(CONNECTED, !offline, offline ?? ONLINE),
    condition('Healthy', !fault, fault ?? offline ?? ONLINE),
  ];
  const completed = withTransitionTimes({ conditions }, object.status, isoSeconds(nowMs));
  return (completed as { conditions: Condition[] }).conditions;
}

/** Records an event if `conditions` begin, change or end a fault of `object`. */
export function recordHealth(
  events: EventRecorder,
  object: Hub | Site,
  conditions: readonly Condition[] | undefined,
): void {
  const before = findCondition(object, 'Healthy');
  const now = findCondition({ status: { conditions } }, 'Healthy');
  const faultIn = (one?: Condition) => (one?.status === 'False' ? one.reason : undefined);
  if (now === undefined || faultIn(now) === faultIn(before)) return;
  events.event(object, faultIn(now) ? 'Warning' : 'Normal', now.reason, now.message);
}
