/**
 * Freezes containers briefly. The freeze is recorded in a lease (`src/faults/lease.ts`), whose
 * watchdog process thaws the containers even if Skein dies.
 */

import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { FREEZES_DIRECTORY, markFrozen } from '../../../../../agents/node/common/freeze-marks.ts';
import type { ContainerProcess } from '../../../../extension/containers/container-cgroups.ts';
import { freezing, hasStopped, isFrozen } from '../../../../extension/containers/freezer.ts';
import { createLease, openLeases } from '../../../../faults/lease.ts';
import { SkeinError } from '../../../../lib/errors.ts';

const LEASES = `${FREEZES_DIRECTORY}/leases`;
const POLL_MS = 5;

/** Runs `work` while the containers are frozen. Rejects with deadline-exceeded after `limitMs`. */
export async function whileFrozen<T>(
  containers: readonly ContainerProcess[],
  { limitMs, signal }: { readonly limitMs: number; readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  for (const left of openLeases(LEASES)) if (left.state().kind === 'ended') await left.remove();
  const ids = containers.map(({ id }) => id);
  const late = AbortSignal.timeout(limitMs);
  const limited = AbortSignal.any([signal, late]);
  markFrozen(ids, limitMs);
  const id = randomBytes(4).toString('hex');
  const lease = await createLease({ id, note: 'backup', ttlMs: limitMs, runDirectory: LEASES });
  try {
    for (const one of containers) {
      // Skip a container that a chaos experiment has frozen: ending this lease would thaw it.
      if (!(await isFrozen(one))) await lease.change(await freezing(one.id, one));
    }
    for (const one of containers) {
      while (!(await hasStopped(one))) await pause(POLL_MS, undefined, { signal: limited });
    }
    return await work(limited);
  } catch (cause) {
    if (!late.aborted) throw cause;
    const text = `a freeze of ${limitMs / 1000} s was too short to copy what had changed`;
    throw new SkeinError('deadline-exceeded', text, { cause });
  } finally {
    // If a thaw failed, keep the lease: the watchdog retries as long as the lease's records exist.
    if ((await lease.end('Requested')).length === 0) await lease.remove();
    markFrozen(ids, 0);
  }
}
