/** Ends the leases of faults on this machine. It needs neither Skein's process nor a quorum. */

import { rmdir, writeFile } from 'node:fs/promises';
import { type Lease, openLeases } from '../faults/lease.ts';
import { resetFileOf } from '../faults/node/daemon.ts';
import { LEASE_DIRECTORY } from '../faults/types.ts';
import { SkeinError } from '../lib/errors.ts';

/**
 * Ends and deletes all leases, but does not start a Skein that one has killed. Rejects with
 * command-failed, and keeps those whose inverses fail.
 */
export async function removeFaults(runDirectory = LEASE_DIRECTORY): Promise<void> {
  const remove = async (lease: Lease) => {
    // A lease that is undone has no directory any more.
    await writeFile(resetFileOf(lease), '').catch(() => {});
    const failures = await stopLease(lease);
    if (failures.length === 0) await lease.remove();
    return failures;
  };
  const failures = (await Promise.all(openLeases(runDirectory).map(remove))).flat();
  if (failures.length > 0) throw new SkeinError('command-failed', failures.join('; '));
  await rmdir(runDirectory).catch(() => {});
}

/** Ends a lease, and resolves with one line for each change that could not be undone. */
export async function stopLease(lease: Lease): Promise<string[]> {
  const failures = await lease.end('Stopped');
  return failures.map(({ name, message }) => `${name}: ${message.replaceAll('\n', '; ')}`);
}
