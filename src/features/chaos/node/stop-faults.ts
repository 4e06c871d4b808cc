/** This machine's part of `skein chaos stop`. It needs neither Skein's process nor a quorum. */

import { type Lease, openLeases } from '../../../faults/lease.ts';
import { LEASE_DIRECTORY } from '../../../faults/types.ts';
import { stopLease } from '../../../host/end-faults.ts';
import type { EndedFault } from '../protocol/chaos-stop.ts';
import type { LeaseNote } from './injection-run.ts';

/**
 * Ends all faults on this machine, and resolves with those that had not been undone before. The
 * leases are not removed, so that the agent reports their faults as `Stopped`, even if a lease had
 * already expired. Probes keep running, since they disturb nothing.
 */
export async function stopFaults(runDirectory = LEASE_DIRECTORY): Promise<EndedFault[]> {
  const stop = async (lease: Lease): Promise<EndedFault[]> => {
    const [note, state] = [lease.note() as LeaseNote | undefined, lease.state()];
    const isUndone = state.kind === 'ended' && state.failures.length === 0;
    if (note === undefined || note.faultKind === 'Probe') return [];
    const failures = await stopLease(lease);
    const { uid: _, ...experiment } = note.experiment;
    return isUndone ? [] : [{ node: note.node, experiment, failures }];
  };
  return (await Promise.all(openLeases(runDirectory).map(stop))).flat();
}
