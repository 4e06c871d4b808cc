/** Join tokens for a lab's clusters. Where no cluster is named, the token is for the main one. */

import { callControl } from '../control/client.ts';
import { isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { onlyCluster } from './cluster-plan.ts';
import { type HostPlan, nodesOf } from './plan.ts';
import { controlSocketOf, type LabSession } from './session.ts';
import { waitUntil } from './wait.ts';

const TOKEN_TTL_SECONDS = 600;
const LEVEL_DEADLINE_MS = 180_000;

/** Returns the join token for `newcomer`. */
export function newToken(lab: LabSession, newcomer: HostPlan): Promise<string> {
  if (newcomer.isWitness) return restrictedToken(lab, 'witness');
  const { cluster, isWorker } = newcomer;
  return isWorker ? workerToken(lab, cluster) : askForToken(lab, cluster);
}

/** Returns a token for untrusted workers. */
export function workerToken(lab: LabSession, cluster?: string): Promise<string> {
  return restrictedToken(lab, 'worker', cluster);
}

/**
 * Returns a token that admits only `role`. A new cluster issues such tokens only after it has
 * raised its feature level, so this retries.
 */
function restrictedToken(
  lab: LabSession,
  role: 'worker' | 'witness',
  cluster?: string,
): Promise<string> {
  return waitUntil(`a token for a ${role}`, () => askForToken(lab, cluster, role), {
    deadlineMs: LEVEL_DEADLINE_MS,
  });
}

/** Returns a join token from the first host that issues one. */
async function askForToken(lab: LabSession, cluster?: string, role?: string): Promise<string> {
  let failure: unknown;
  for (const host of nodesOf(onlyCluster(lab.plan, cluster))) {
    if (!(await isAlive(lab.processesOf(host).skein))) continue;
    try {
      const answer = await callControl<{ token: string }>(controlSocketOf(host), {
        method: 'POST',
        path: role ? '/worker-tokens' : '/tokens',
        body: { ttlSeconds: TOKEN_TTL_SECONDS, role },
      });
      return answer.token;
    } catch (error) {
      failure = error;
    }
  }
  throw new SkeinError('no-leader', 'no host of the lab could issue a join token', {
    cause: failure,
  });
}
