/**
 * A Lease in Skein that lets only one import run at a time. With two at once, the run that read the
 * old cluster earlier would overwrite newer content, and each would delete the other's helper pods.
 */

import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { isAlreadyExists, isConflict } from '../../../client/errors.ts';
import { sleep } from '../../../lib/async.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import type { Lease } from '../../../resources/generated/kinds.ts';
import type { Cluster } from '../clusters/cluster.ts';

export type LockTask = {
  readonly target: Cluster;
  readonly signal: AbortSignal;
  /** Prints a line of progress. */
  readonly report: (line: string) => void;
  /** Default: the system's. */
  readonly clock?: Clock;
};

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
const NAME = 'skein-import';
const LEASE = `${LEASES}/${NAME}`;
const RENEWAL_MS = 5000;
/**
 * A Lease has expired if it stays unchanged for this long. The waiting run measures the time
 * itself, so that the machines' clocks need not agree.
 */
const EXPIRY_MS = 30_000;

/**
 * Runs `work` while holding the lock. Rejects with overloaded if another import has the lock. The
 * signal passed to `work` also fires if another run takes the lock over, for example after a long
 * loss of the connection.
 */
export async function withRunLock<T>(
  task: LockTask,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const holder = `process ${process.pid} on ${hostname()}, run ${randomUUID().slice(0, 8)}`;
  await acquire(task, holder);
  const [lost, ended] = [new AbortController(), new AbortController()];
  const renewing = renew({ ...task, signal: ended.signal }, holder, lost);
  try {
    return await work(AbortSignal.any([task.signal, lost.signal]));
  } finally {
    ended.abort();
    await renewing;
    await release(task.target, holder).catch((error: unknown) =>
      task.report(`the next run will wait for the lock of this one to expire: ${messageOf(error)}`),
    );
  }
}

async function acquire({ target, signal, report, clock = systemClock }: LockTask, holder: string) {
  const found = await target.find<Lease>(LEASE);
  if (found) report(`waiting up to ${EXPIRY_MS / 1000} s to see whether an earlier run has ended`);
  let lease = found;
  for (let waitedMs = 0; lease && waitedMs < EXPIRY_MS; waitedMs += RENEWAL_MS) {
    await sleep(RENEWAL_MS, clock, signal);
    lease = await target.find<Lease>(LEASE);
    if (lease && lease.metadata.resourceVersion !== found?.metadata.resourceVersion)
      throw heldBy(lease);
  }
  try {
    await write(target, { holder, clock, lease });
  } catch (error) {
    if (!isConflict(error) && !isAlreadyExists(error)) throw error;
    throw heldBy(await target.find<Lease>(LEASE));
  }
}

async function renew(task: LockTask, holder: string, lost: AbortController): Promise<void> {
  const { target, signal, clock = systemClock } = task;
  while (!signal.aborted) {
    try {
      await sleep(RENEWAL_MS, clock, signal);
      const lease = await target.find<Lease>(LEASE);
      if (lease?.spec.holderIdentity !== holder) return lost.abort(heldBy(lease));
      await write(target, { holder, clock, lease });
    } catch {
      // The next iteration tries again. If Skein stays unreachable, `work` fails by itself.
    }
  }
}

/** Creates or updates the Lease. Fails if it has changed in Skein since `lease` was read. */
async function write(
  target: Cluster,
  { holder, clock, lease }: { holder: string; clock: Clock; lease: Lease | undefined },
): Promise<void> {
  const renewTime = new Date(clock.nowMs()).toISOString().replace('Z', '000Z');
  const body = {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: lease?.metadata ?? { name: NAME },
    spec: { holderIdentity: holder, renewTime },
  };
  await target.send({ method: lease ? 'PUT' : 'POST', path: lease ? LEASE : LEASES, body });
}

async function release(target: Cluster, holder: string): Promise<void> {
  const lease = await target.find<Lease>(LEASE);
  if (lease?.spec.holderIdentity !== holder) return;
  const preconditions = { resourceVersion: lease.metadata.resourceVersion };
  await target.send({ method: 'DELETE', path: LEASE, body: { preconditions } });
}

function heldBy(lease: Lease | undefined): SkeinError {
  const holder = lease?.spec.holderIdentity ?? 'it has just ended';
  const problem = `another import into this cluster has the lock (${holder})`;
  return new SkeinError('overloaded', `${problem}; run this command again after it`);
}
