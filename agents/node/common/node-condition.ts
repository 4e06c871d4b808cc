/** Writes a condition that a node reports about itself, with an event. */

import type { EventRecorder } from '../../../src/client/events.ts';
import type { Client } from '../../../src/client/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';

export type ConditionWriter = {
  /** Acts as the node. */
  readonly client: Pick<Client, 'patch'>;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
  readonly log: Logger;
};

export type ConditionState = {
  readonly status: 'True' | 'False' | 'Unknown';
  readonly reason: string;
  readonly message: string;
};

type News = {
  readonly condition: ConditionState & { readonly type: string };
  readonly isWarning: boolean;
};

/** Resolves with false, after a line in the log, if the write fails. */
export async function writeCondition(
  { client, events, clock, log }: ConditionWriter,
  { metadata, status }: Node,
  { condition, isWarning }: News,
): Promise<boolean> {
  const { type, reason, message } = condition;
  const same = status?.conditions?.find(
    (one) => one.type === type && one.status === condition.status,
  );
  const now = isoSeconds(clock.nowMs());
  const times = { lastHeartbeatTime: now, lastTransitionTime: same?.lastTransitionTime ?? now };
  const body = { status: { conditions: [{ ...condition, ...times }] } };
  try {
    const patch = { type: 'strategic', body } as const;
    await client.patch('Node', { name: metadata.name }, patch, { subresource: 'status' });
    const subject = { apiVersion: 'v1', kind: 'Node', metadata };
    events.event(subject, isWarning ? 'Warning' : 'Normal', reason, message);
    return true;
  } catch (error) {
    log.warn({ error: messageOf(error) }, `the condition ${type} could not be written`);
    return false;
  }
}
