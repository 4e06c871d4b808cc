/** Tells a container's exit from the loss of Docker: both end its streams in the same way. */

import type Docker from 'dockerode';
import { sleep } from '../../../../../src/lib/async.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';

/** Docker may report a container as running for a moment after its streams ended. */
const POLLS_MAX = 20;
const POLL_MS = 100;

/** Resolves if the container has exited or is removed. Otherwise rejects with runtime-failed. */
export async function confirmExit(container: Docker.Container): Promise<void> {
  try {
    for (let poll = 0; poll < POLLS_MAX; poll++) {
      if (!(await container.inspect()).State.Running) return;
      await sleep(POLL_MS, systemClock);
    }
  } catch (cause) {
    if ((cause as { readonly statusCode?: number }).statusCode === 404) return;
    throw new SkeinError('runtime-failed', `Docker was lost: ${messageOf(cause)}`, { cause });
  }
  throw new SkeinError('runtime-failed', 'Docker ended the stream of a running container');
}
