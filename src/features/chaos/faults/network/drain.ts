/** When a fault ends, gives the frames that are still being delayed time to arrive. */

import type { Effect } from '../../../../faults/network/effect.ts';
import type { FaultLease } from '../../../../faults/types.ts';
import { expireCommand } from './tables.ts';

const DRAIN = 'drain';
/** The longest delay that is waited for. All of a lease's undo commands together have 5 s. */
const DELAY_MS_MAX = 2000;
const MARGIN_MS = 100;

/**
 * Records an undo command that stops matching new packets and then waits. Call it after the tables
 * are recorded: undo commands run newest first, so it then runs before the tables are deleted.
 */
export async function drainAtEnd(lease: FaultLease, { delay }: Effect): Promise<void> {
  if (delay === undefined || (await lease.names()).includes(DRAIN)) return;
  const waitMs = Math.ceil(Math.min(delay.latencyMs + delay.jitterMs, DELAY_MS_MAX)) + MARGIN_MS;
  const script = `! ${expireCommand(lease).join(' ')} || busybox usleep ${waitMs * 1000}`;
  await lease.change({ name: DRAIN, apply: ['true'], undo: ['sh', '-c', script] });
}
