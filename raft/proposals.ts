/**
 * Entries the leader appends to its own log: client data within a quota, and the empty entry of a
 * new term. They leave with the next batch, so that simultaneous proposals travel in one message.
 */

import type { Core } from './core.ts';
import type { Entry, LogIndex, ProposeOutcome } from './types.ts';
import { witnesses } from './witness.ts';

/** Appends one data entry per item; all of them or none. */
export function propose(core: Core, data: readonly Uint8Array[]): ProposeOutcome {
  const refusal = proposalRefusal(core);
  if (refusal !== undefined) return refusal;
  if (data.length === 0) return { kind: 'dropped', reason: 'there is nothing to propose' };
  let bytes = 0;
  for (const item of data) bytes += item.length;
  // A proposal larger than the quota is accepted when nothing else is uncommitted. Otherwise it
  // could never be accepted.
  const { uncommittedBytesMax } = core.settings;
  if (
    core.uncommittedBytes > 0 &&
    bytes > 0 &&
    core.uncommittedBytes + bytes > uncommittedBytesMax
  ) {
    return { kind: 'dropped', reason: 'too many bytes are proposed and not yet committed' };
  }
  return acceptedAt(core, appendOwn(core, 'data', data));
}

/** Returns why this member may not append now, undefined if it may. */
export function proposalRefusal(core: Core): ProposeOutcome | undefined {
  if (core.role !== 'leader') return { kind: 'not-leader', leader: core.leader };
  if (witnesses(core)) return { kind: 'dropped', reason: 'a witness leads only to hand over' };
  if (core.transferTarget !== undefined) {
    return { kind: 'dropped', reason: 'leadership is being handed over' };
  }
  if (core.leavingIndex !== undefined) {
    return { kind: 'dropped', reason: 'this leader has been removed' };
  }
  return undefined;
}

/** The outcome of an append that ended at `index`. */
export function acceptedAt(core: Core, index: LogIndex): ProposeOutcome {
  return { kind: 'accepted', index, term: core.term };
}

/** Adds one entry of our own term per item; returns the last one's index. */
export function appendOwn(core: Core, kind: Entry['kind'], data: readonly Uint8Array[]): LogIndex {
  const { log, term } = core;
  let index = log.lastIndex;
  const entries: Entry[] = [];
  for (const item of data) {
    index = (index + 1) as LogIndex;
    entries.push({ index, term, kind, data: item });
    core.uncommittedBytes += item.length;
  }
  log.append(entries);
  core.replicationDue = true;
  return index;
}
