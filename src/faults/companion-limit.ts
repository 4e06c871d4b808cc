/**
 * Limits the number of companions (helper processes of faults) that run outside any pod's cgroup,
 * where no pod's limit covers them: proxies, delay lines and tracers.
 */

import { existsSync } from 'node:fs';
import { totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { SkeinError } from '../lib/errors.ts';
import { KeyedMutex } from '../lib/keyed-mutex.ts';
import { entriesOf, readText, recordedProcess } from './lease-files.ts';

/**
 * The node's memory per allowed companion. Each companion is a Node.js process that uses about 40
 * MiB when idle, and several times that when flooded.
 */
const NODE_BYTES_EACH = 256 * 2 ** 20;

/** The most counted companions that may run, over all leases of this node. */
export const COMPANIONS_MAX = Math.min(64, Math.max(4, Math.floor(totalmem() / NODE_BYTES_EACH)));

const NAMESPACE_COMPANIONS_MAX = Math.floor(COMPANIONS_MAX * 0.75);

const REMEDY = 'end an experiment, or select fewer pods';

const starts = new KeyedMutex();

/** Throws overloaded if the lease in the directory `root` may start no further counted companion. */
export function requireRoom(root: string): void {
  const runDirectory = dirname(root);
  const running = entriesOf(runDirectory).flatMap((id) => runningIn(join(runDirectory, id)));
  if (running.length >= COMPANIONS_MAX) {
    const message = `experiments already run ${COMPANIONS_MAX} processes on this node, which is its limit`;
    throw new SkeinError('overloaded', `${message}: ${REMEDY}`);
  }
  const namespace = namespaceOf(root);
  const own = running.filter((one) => one === namespace);
  if (namespace === '' || own.length < NAMESPACE_COMPANIONS_MAX) return;
  const message = `the experiments of namespace ${namespace} already run ${NAMESPACE_COMPANIONS_MAX} processes on this node, which is the limit for one namespace`;
  throw new SkeinError('overloaded', `${message}: ${REMEDY}`);
}

/**
 * Calls `start` if the limit allows another companion. Calls are serialized, so that two cannot
 * both take the last place.
 */
export async function withRoom(root: string, start: () => Promise<void>): Promise<void> {
  const release = await starts.take(dirname(root));
  try {
    requireRoom(root);
    await start();
  } finally {
    release();
  }
}

const namespaceOf = (root: string): string => readText(join(root, 'namespace'));

/**
 * Returns the namespace of the lease at `root`, repeated for each of its running counted
 * companions.
 */
function runningIn(root: string): string[] {
  const namespace = namespaceOf(root);
  const steps = entriesOf(join(root, 'steps')).map((step) => join(root, 'steps', step));
  const runs = (step: string) => recordedProcess(join(step, 'process')) !== undefined;
  const counted = steps.filter((step) => existsSync(join(step, 'counted')) && runs(step));
  return counted.map(() => namespace);
}
