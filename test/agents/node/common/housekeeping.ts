/** For agents of the node `n1` that work on real files in virtual time. */

import { setTimeout as realDelay } from 'node:timers/promises';
import type { NodeCondition } from '../../../../src/resources/generated/kinds.ts';
import type { TestCluster } from '../../cluster/support.ts';

const DEADLINE_MS = 60_000;
const STEP_MS = 50;

/** Advances the clock until `holds`. The deadline is real, since the disk ignores virtual time. */
export async function untilOnDisk(
  { clock }: Pick<TestCluster, 'clock'>,
  what: string,
  holds: () => unknown,
): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS;
  while (!(await holds())) {
    if (performance.now() > endMs) throw new Error(`not within ${DEADLINE_MS} ms: ${what}`);
    await realDelay(1);
    clock.advance(STEP_MS);
  }
}

export function conditionOf({ client }: TestCluster, type: string): NodeCondition | undefined {
  const node = client.informer('Node').get({ name: 'n1' });
  return node?.status?.conditions?.find((one) => one.type === type);
}
