/** Ends the faults of chaos experiments on this machine. It needs neither Skein's process nor a quorum. */

import { rmdir, writeFile } from 'node:fs/promises';
import { type Lease, openLeases } from '../faults/lease.ts';
import { resetFileOf } from '../faults/node/daemon.ts';
import { LEASE_DIRECTORY } from '../faults/types.ts';
import type { LeaseNote } from '../features/chaos/node/injection-run.ts';
import type { EndedFault } from '../features/chaos/protocol/chaos-stop.ts';
import { SkeinError } from '../lib/errors.ts';

/**
 * Resolves with the faults that were not yet undone. Their leases stay, so that the agent reports
 * them as stopped, also those that had expired. Probes go on: they disturb nothing.
 */
export async function stopFaults(runDirectory = LEASE_DIRECTORY): Promise<EndedFault[]> {
  const stop = async (lease: Lease): Promise<EndedFault[]> => {
    const [note, state] = [lease.note() as LeaseNote | undefined, lease.state()];
    const isUndone = state.kind === 'ended' && state.failures.length === 0;
    if (note === undefined || note.faultKind === 'Probe') return [];
    const failures = await end(lease);
    const { uid: _, ...experiment } = note.experiment;
    return isUndone ? [] : [{ node: note.node, experiment, failures }];
  };
  return (await Promise.all(openLeases(runDirectory).map(stop))).flat();
}

/**
 * Ends and deletes all leases, but does not start a Skein that one has killed. Rejects with
 * command-failed, and keeps those whose inverses fail.
 */
export async function removeFaults(runDirectory = LEASE_DIRECTORY): Promise<void> {
  const remove = async (lease: Lease) => {
    // A lease that is undone has no directory any more.
    await writeFile(resetFileOf(lease), '').catch(() => {});
    const failures = await end(lease);
    if (failures.length === 0) await lease.remove();
    return failures;
  };
  const failures = (await Promise.all(openLeases(runDirectory).map(remove))).flat();
  if (failures.length > 0) throw new SkeinError('command-failed', failures.join('; '));
  await rmdir(runDirectory).catch(() => {});
}

async function end(lease: Lease): Promise<string[]> {
  const failures = await lease.end('Stopped');
  return failures.map(({ name, message }) => `${name}: ${message.replaceAll('\n', '; ')}`);
}
