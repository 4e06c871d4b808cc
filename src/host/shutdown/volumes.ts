/**
 * Handles replicated volumes at a shutdown. Left to systemd, they would be unmounted after the
 * network is down, and the unmount would hang.
 */

import { globSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { RUN_DIRECTORY } from '../../../agents/node/common/replicated-prerequisites.ts';

export type ShutdownVolumes = {
  /** Gives the cluster time to close the volumes of ended pods, so that they need no fail-over. */
  untilClosed(signal: AbortSignal): Promise<void>;
  /**
   * Flushes and unmounts the remaining volumes. Call it only after the node agents have stopped, or
   * they would mount the volumes again.
   */
  unmount(): Promise<void>;
};

/** Limits the wait, because the volume of a pod that keeps running is never closed. */
const CLOSE_MS_MAX = 10_000;
const POLL_MS = 100;

/** The volumes that are mounted in `directory`. */
export function volumesIn(directory: string): ShutdownVolumes {
  return {
    async untilClosed(signal) {
      for (let ms = 0; ms < CLOSE_MS_MAX && hasSessions(); ms += POLL_MS) {
        await delay(POLL_MS, undefined, { signal });
      }
    },
    async unmount() {
      if (hasSessions()) await (await import('../stop-volumes.ts')).stopVolumes(directory);
    },
  };
}

function hasSessions(): boolean {
  return globSync(`${RUN_DIRECTORY}/*/session`).length > 0;
}
