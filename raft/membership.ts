/**
 * Membership changes (dissertation chapter 4): one in flight at a time; in effect when applied;
 * several steps go through a joint configuration that the leader leaves as soon as it is applied.
 */

import { changeConfig, membersOf } from './config-change.ts';
import { decodeConfChange, encodeConfChange } from './config-codec.ts';
import type { Core } from './core.ts';
import { confStateAt, newProgress } from './core.ts';
import { defersToFitter } from './fitness.ts';
import { adoptConfig } from './follower.ts';
import { failInvariant } from './invariant.ts';
import { beginLeaving } from './leaving.ts';
import { acceptedAt, appendOwn, proposalRefusal } from './proposals.ts';
import { isVoter } from './quorum.ts';
import { confirmReads } from './read-index.ts';
import { maybeCommit, requestAppend } from './replication.ts';
import { abortTransfer } from './transfer.ts';
import type { ConfChange, ConfState, ProposeOutcome } from './types.ts';
import { witnesses } from './witness.ts';

const leaveJointChange: ConfChange = { steps: [], context: new Uint8Array(0) };

/**
 * Proposes a membership change; dropped if one is in flight or the current configuration forbids
 * it.
 */
export function proposeConfChange(core: Core, change: ConfChange): ProposeOutcome {
  const refusal = proposalRefusal(core);
  if (refusal !== undefined) return refusal;
  // Two unapplied changes could have majorities that do not overlap (4.1).
  if (core.pendingConfIndex > core.log.applied) {
    return { kind: 'dropped', reason: 'a membership change may be in flight already' };
  }
  const outcome = changeConfig(core.confState, change);
  if (outcome.kind === 'refused') return { kind: 'dropped', reason: outcome.reason };
  const index = appendOwn(core, 'config', [encodeConfChange(change)]);
  core.pendingConfIndex = index;
  return acceptedAt(core, index);
}

/**
 * Applies the oldest committed change handed to the driver; undefined when the state machine
 * refused it. Returns the configuration in force afterwards.
 */
export function applyConfChange(core: Core, change: ConfChange | undefined): ConfState {
  const pending = core.pendingConfigs.shift();
  if (pending === undefined)
    failInvariant('a membership change is applied after it was handed out');
  if (change === undefined || pending.superseded) return core.confState;
  if (pending.index <= core.log.configured) return confStateAt(core, pending.index);
  const outcome = changeConfig(core.confState, change);
  if (outcome.kind === 'refused') {
    // Every member refuses it too: the outcome follows from the log.
    core.settings.trace?.('config-refused', { index: pending.index, reason: outcome.reason });
    return core.confState;
  }
  adoptConfig(core, outcome.confState, pending.index);
  if (core.role === 'leader') followConfig(core);
  return core.confState;
}

/**
 * A member does not campaign before it has applied the committed membership changes, and a stalled
 * member never applies them. So when its turn to campaign has come, it puts them into effect ahead
 * of its state machine. Its vote requests still leave only after the commit index is durable. A
 * witness is left out, because only its driver can read its entries.
 */
export function maybeAdoptCommittedChanges(core: Core): void {
  if (core.fitness !== 'stalled' || defersToFitter(core) || witnesses(core)) return;
  for (const { index, data } of core.log.takeUnappliedConfigs()) {
    const outcome = changeConfig(core.confState, decodeConfChange(data));
    if (outcome.kind === 'changed') adoptConfig(core, outcome.confState, index);
  }
}

/** Leaves a joint configuration with `autoLeave`, once everything before is applied. */
export function maybeLeaveJoint(core: Core): void {
  if (core.role !== 'leader' || !core.confState.autoLeave) return;
  if (core.log.applied < core.pendingConfIndex) return;
  // A leading witness appends only the empty entry of its term, because replicas accept no other
  // entry created by a witness.
  if (witnesses(core)) return;
  // Exempt from quota and leadership transfer: without it the group would stay joint for ever.
  const data = encodeConfChange(leaveJointChange);
  core.pendingConfIndex = appendOwn(core, 'config', [data]);
  core.settings.trace?.('leave-joint', { index: core.pendingConfIndex });
}

/** Adds and removes the leader's `Progress` of peers to match the configuration. */
function followConfig(core: Core): void {
  const { confState } = core;
  const members = membersOf(confState);
  for (const node of core.peers.keys()) if (!members.has(node)) core.peers.delete(node);
  for (const node of members) {
    if (node === core.id) continue;
    const known = core.peers.get(node);
    if (known !== undefined) {
      known.learner = !isVoter(confState, node);
      continue;
    }
    const progress = newProgress(core, node);
    progress.recentlyActive = true;
    core.peers.set(node, progress);
    requestAppend(core, progress);
  }
  const target = core.transferTarget;
  if (target !== undefined && !confState.voters.includes(target)) {
    abortTransfer(core, 'the target is no voter any more');
  }
  // A smaller quorum may have acknowledged entries that the larger one had not.
  maybeCommit(core);
  confirmReads(core);
  if (!isVoter(confState, core.id) && core.leavingIndex === undefined) beginLeaving(core);
}
