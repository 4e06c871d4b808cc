/**
 * Chooses the ports of the replicas. A killed replica must get its ports again, so they lie below the
 * range from which the kernel gives ports to outgoing connections: that starts at 32768 on Linux, and
 * at 49152 on macOS.
 */

import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';
import { SkeinError } from '../lib/errors.ts';
import { LOOPBACK, listen } from './front.ts';

const PORT_MIN = 12_000;
/** The NodePort range of a real node on this machine starts just above this port. */
const PORT_MAX = 29_999;
const ATTEMPTS_MAX = 100;

/** Resolves with the first of `count` consecutive free ports. Rejects with config-invalid. */
export async function findFreePorts(count: number): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    // Aligned blocks make it rarer that two sandboxes that start together choose the same port.
    const first = PORT_MIN + count * randomInt(Math.floor((PORT_MAX - PORT_MIN + 1) / count));
    const checks = Array.from({ length: count }, (_, offset) => isFree(first + offset));
    if ((await Promise.all(checks)).every(Boolean)) return first;
  }
  const problem = `${LOOPBACK} has too few free ports from ${PORT_MIN} to ${PORT_MAX}`;
  throw new SkeinError('config-invalid', `${problem}; end the programs that use them`);
}

async function isFree(port: number): Promise<boolean> {
  try {
    (await listen(createServer(), port)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
}
