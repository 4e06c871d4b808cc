/**
 * Slow heartbeats for learners. A learner has no election timeout, so it needs a heartbeat only to
 * learn of the leader and of the commit index. One that has confirmed both, and holds the whole
 * log, rests: most heartbeats leave it out. It counts as active meanwhile, so the driver must report
 * a broken connection (`reportUnreachable`), which ends the rest like a new entry does.
 */

import type { Core } from './core.ts';
import type { Progress } from './progress.ts';

/** True while periodic heartbeats leave the peer out. */
export function isResting({ log }: Core, progress: Progress): boolean {
  const { restHeartbeats, learner, match, heartbeatCommit } = progress;
  return restHeartbeats > 0 && learner && match === log.lastIndex && heartbeatCommit === log.commit;
}

/** Returns the peers of one periodic heartbeat, and counts it for those that rest. */
export function takeHeartbeatPeers(core: Core): Progress[] {
  const due: Progress[] = [];
  for (const progress of core.peers.values()) {
    if (isResting(core, progress)) progress.restHeartbeats--;
    else due.push(progress);
  }
  return due;
}

/** True if a response to a heartbeat to `peers` may begin a rest: it must then name its round. */
export function mayBeginRest(core: Core, peers: readonly Progress[]): boolean {
  return core.learnerRestHeartbeats > 0 && peers.some(({ learner }) => learner);
}

/** Begins a rest if the response is to a heartbeat that carried the newest commit index sent. */
export function maybeBeginRest(core: Core, progress: Progress, readContext: number): void {
  const { learner, state, commitContext } = progress;
  if (!learner || state !== 'replicate' || commitContext === 0 || readContext < commitContext)
    return;
  progress.restHeartbeats = core.learnerRestHeartbeats;
}
