/**
 * Makes overlapping writes wait for each other. The quorum driver passes each write to all copies at
 * once, and each disk may reorder the writes in flight. Two writes to the same block could then
 * leave different data in the copies, for good.
 *
 * QEMU has no filter for this purpose, but the filter of a mirror job in the mode `write-blocking`
 * does it. So the session runs such a job, into a block node that discards everything.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { SIZE_BYTES_MAX, TOP } from './block-graph.ts';
import type { StorageDaemon } from './storage-daemon.ts';

export const ORDER_JOB = 'order';

const [FILTER, TARGET] = ['ordered', 'void'];
/**
 * Writes wait for each other if they touch the same range of this size. The job's two bitmaps take
 * 4 MiB for each TiB that is written to.
 */
const GRANULARITY_BYTES = 64 * 1024;
const POLL_MS = 10;
const POLLS_MAX = 3000;

/**
 * Puts the filter above `top`, and resolves with its name. Call it while `top` has SIZE_BYTES_MAX.
 * The filter keeps that size, and stays in place while the graphs below `top` are replaced.
 */
export async function orderWrites(daemon: Pick<StorageDaemon, 'execute'>): Promise<string> {
  const target = { driver: 'null-co', 'node-name': TARGET, size: SIZE_BYTES_MAX };
  await daemon.execute('blockdev-add', target);
  await daemon.execute('blockdev-mirror', {
    'job-id': ORDER_JOB,
    device: TOP,
    target: TARGET,
    sync: 'none',
    'copy-mode': 'write-blocking',
    'filter-node-name': FILTER,
    granularity: GRANULARITY_BYTES,
    'buf-size': GRANULARITY_BYTES,
  });
  // The filter orders writes only once the job has begun to run.
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    const [job] = await daemon.execute<{ readonly status: string }[]>('query-jobs');
    if (job?.status === 'ready') {
      // The filter of a paused job works on. A running job would wake up ten times a second.
      await daemon.execute('job-pause', { id: ORDER_JOB });
      return FILTER;
    }
    await delay(POLL_MS);
  }
  throw new Error('the job that orders writes has not started');
}
