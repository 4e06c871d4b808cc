/**
 * Ends the faults that chaos experiments have injected on this machine, by ending their leases.
 * This needs neither a running node nor a quorum.
 */

import { rmdir, writeFile } from 'node:fs/promises';
import { type Lease, openLeases } from '../faults/lease.ts';
import { LEASE_DIRECTORY, resetFileOf } from '../faults/types.ts';
import { SkeinError } from '../lib/errors.ts';

/**
 * Ends and deletes all fault leases. If a fault has killed Skein, Skein is not started again. A
 * lease whose changes cannot be undone is kept, and the call then rejects with command-failed.
 */
export async function removeFaults(runDirectory = LEASE_DIRECTORY): Promise<void> {
  const remove = async (lease: Lease) => {
    // The write may fail: a lease that is already undone has no directory any more.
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
