/** An id that differs for each boot of a node. */

import { readText } from '../../faults/lease-files.ts';
import { identify } from '../../faults/signals.ts';

/**
 * Returns the kernel's boot id with the start time of pid 1. A lab host or a container restarts
 * under the same kernel, so the kernel's id alone would not change.
 */
export async function readBootId(): Promise<string> {
  const kernel = readText('/proc/sys/kernel/random/boot_id').trim();
  return `${kernel}/${(await identify(1))?.startTime ?? ''}`;
}
