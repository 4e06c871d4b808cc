/** Tells the cluster of an orderly stop, so that the node's pods are not evicted during a restart. */

import { STOPPED_AT_ANNOTATION } from '../../../agents/common/host-state.ts';
import { identityOf } from '../../../agents/common/identity.ts';
import type { Client } from '../../client/types.ts';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import type { Logger } from '../../lib/logger.ts';

/** The deadline of the write. Without a quorum, a stop takes this much longer. */
const DEADLINE_MS = 1000;

/** Annotates the Node `name`. Never rejects. */
export async function announceStop(
  { client, clock, log }: { readonly client: Client; readonly clock: Clock; readonly log: Logger },
  name: string,
): Promise<void> {
  const { user, groups } = identityOf(`system:node:${name}`);
  const annotations = { [STOPPED_AT_ANNOTATION]: isoSeconds(clock.nowMs()) };
  const write = () =>
    client
      .as(user, groups)
      .patch('Node', { name }, { type: 'merge', body: { metadata: { annotations } } });
  await withDeadline(write, {
    deadlineMs: DEADLINE_MS,
    clock,
    what: 'the wait for a quorum',
  }).catch((error: unknown) => log.debug({ error }, 'the stop could not be announced'));
}
