/**
 * Fewer heartbeats for learners and witnesses. Neither campaigns after the normal election timeout,
 * so they need heartbeats only to learn the leader and the commit index.
 *
 * A learner or witness that has confirmed both and holds the whole log "rests": most heartbeats
 * skip it. A resting peer counts as active, so the driver must report a broken connection
 * (`reportUnreachable`). That report ends the rest, and so does a new entry. A voting witness rests
 * only while the replicas are a quorum without it.
 */

import type { Core } from './core.ts';
import type { Progress } from './progress.ts';
import { replicasSuffice } from './witness.ts';

/**
 * After a heartbeat to a witness that may rest, this many heartbeats skip the witness, to give its
 * answer time to arrive.
 */
const ANSWER_HEARTBEATS = 4;

/** True while periodic heartbeats leave the peer out. */
export function isResting(core: Core, progress: Progress): boolean {
  const { restHeartbeats, match, heartbeatCommit } = progress;
  const { lastIndex, commit } = core.log;
  const lacksNothing = match === lastIndex && heartbeatCommit === commit;
  return restHeartbeats > 0 && lacksNothing && mayRest(core, progress);
}

/** Returns the peers that get this periodic heartbeat, and counts down the skipped peers' rest. */
export function takeHeartbeatPeers(core: Core): Progress[] {
  const due: Progress[] = [];
  for (const progress of core.peers.values()) {
    if (isResting(core, progress)) progress.restHeartbeats--;
    else if (isAnswerAwaited(core, progress)) progress.pauseHeartbeats--;
    else due.push(progress);
  }
  for (const progress of due) {
    progress.unanswered++;
    if (progress.witness) progress.pauseHeartbeats = ANSWER_HEARTBEATS;
  }
  return due;
}

/**
 * True if a response from one of `peers` may begin a rest. The heartbeat then needs a context of
 * its own, so that the leader can tell which heartbeat was answered.
 */
export function mayBeginRest(core: Core, peers: readonly Progress[]): boolean {
  return core.restHeartbeats > 0 && peers.some(({ learner, witness }) => learner || witness);
}

/** Begins a rest if the response is to a heartbeat that carried the newest commit index sent. */
export function maybeBeginRest(core: Core, progress: Progress, readContext: number): void {
  const { state, commitContext } = progress;
  if (state !== 'replicate' || commitContext === 0 || readContext < commitContext) return;
  if (mayRest(core, progress)) progress.restHeartbeats = core.restHeartbeats;
}

function mayRest(core: Core, { learner, witness }: Progress): boolean {
  return learner || (witness && replicasSuffice(core));
}

function isAnswerAwaited(core: Core, progress: Progress): boolean {
  const { pauseHeartbeats, state } = progress;
  return pauseHeartbeats > 0 && state === 'replicate' && mayRest(core, progress);
}
