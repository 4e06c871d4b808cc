/** Waits for the nodes of a lab's cluster. */

import { SkeinError } from '../lib/errors.ts';
import { type HostPlan, type LabPlan, nodesOf } from './plan.ts';
import type { Report } from './session.ts';
import { statusOf } from './status.ts';
import { pause } from './wait.ts';

/**
 * How long to wait for one more node to become Ready or a voter. The Skein processes of all hosts
 * already answer when this wait begins.
 */
const READY_DEADLINE_MS = 180_000;
const POLL_MS = 100;

/**
 * Resolves when the `awaited` nodes (default: all) are Ready, and the cluster has its voters. Rejects
 * if progress stops.
 */
export async function waitNodesReady(
  plan: LabPlan,
  report: Report,
  awaited: readonly HostPlan[] = nodesOf(plan),
): Promise<void> {
  let deadline = 0;
  let furthest = -1;
  let shown = '';
  for (;;) {
    const statuses = await Promise.all(plan.hosts.map(statusOf));
    // The host with the highest applied revision is the most up to date.
    const [status] = statuses
      .filter((candidate) => candidate?.quorum && candidate.role !== 'worker')
      .sort((one, other) => (other?.revision ?? 0) - (one?.revision ?? 0));
    const members = status?.members ?? [];
    const ready = members.filter((member) => member.ready === 'True').map((member) => member.node);
    const voters =
      members.filter((member) => member.role === 'voter').length +
      (status?.witnesses ?? []).filter(({ voter }) => voter).length;
    const line = `nodes ready: ${ready.length === 0 ? 'none yet' : ready.sort().join(', ')}`;
    if (line !== shown) report(line);
    shown = line;
    const missing = awaited.filter((host) => !ready.includes(host.name));
    // Until the other hosts vote, losing the first one would lose the cluster.
    const safe = status !== undefined && voters >= status.votersWanted;
    if (missing.length === 0 && safe) return;
    if (ready.length + voters > furthest) {
      furthest = ready.length + voters;
      deadline = performance.now() + READY_DEADLINE_MS;
    }
    if (performance.now() > deadline) {
      const late = missing.length === 0 ? plan.hosts : missing;
      const what = missing.length === 0 ? `only ${voters} voters` : 'not ready';
      const logs = late.map((host) => `${host.dir}/skein.log`).join(', ');
      throw new SkeinError(
        'deadline-exceeded',
        `${what} after ${READY_DEADLINE_MS / 1000} s without progress: ${late.map((host) => host.name).join(', ')}; see ${logs}`,
      );
    }
    await pause(POLL_MS);
  }
}
