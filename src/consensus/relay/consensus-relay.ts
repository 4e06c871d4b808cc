/** Serves consensus to the thread that uses it; relayed-consensus.ts is the other side. */

import type { LogIndex, NodeId } from '../../../raft/types.ts';
import { toSkeinError } from '../../lib/errors.ts';
import type { ThreadCalls } from '../../lib/event-loop/thread-calls.ts';
import type { LevelReport, MemberLevels } from '../level-keeper.ts';
import type { ConsensusMember, ConsensusStatus, MemberKind, ProposeResult } from '../types.ts';
import type { MachineRelay } from './machine-relay.ts';

/** The status that the other thread holds a copy of, as sent. */
export type StatusMessage = {
  readonly status: ConsensusStatus;
  readonly levels: Omit<LevelReport, 'members'> & {
    readonly members: readonly (readonly [NodeId, MemberLevels])[];
  };
  readonly writeAgeMs: number;
};

/**
 * The answer to a proposal. A number is the index of the applied entry, whose result the other
 * thread has itself.
 */
export type ProposeAnswer = LogIndex | ProposeResult;

/** Returns the current status of `consensus`. */
function statusOf(consensus: ConsensusMember): StatusMessage {
  const { members, ...levels } = consensus.levels();
  return {
    status: consensus.status(),
    levels: { ...levels, members: [...members] },
    writeAgeMs: consensus.writeAgeMs(),
  };
}

/**
 * Compares two statuses cheaply, since this runs at every tick. The configuration and each member's
 * levels are new objects when they change, so they are compared by identity.
 */
function isSame(one: StatusMessage, other: StatusMessage): boolean {
  const { progress } = one.status;
  const { members } = one.levels;
  return (
    one.writeAgeMs === other.writeAgeMs &&
    hasSameFields(one.status, other.status, 'progress') &&
    hasSameFields(one.levels, other.levels, 'members') &&
    hasSameItems(progress, other.status.progress) &&
    hasSameItems(members, other.levels.members)
  );
}

function hasSameItems<T extends object>(one: readonly T[], other: readonly T[]): boolean {
  return (
    one.length === other.length && one.every((item, at) => hasSameFields(item, other[at] as T))
  );
}

function hasSameFields<T extends object>(one: T, other: T, except?: keyof T): boolean {
  const fields = Object.keys(one) as (keyof T)[];
  if (fields.length !== Object.keys(other).length) return false;
  return fields.every((field) => field === except || one[field] === other[field]);
}

/** Serves `consensus`, whose state machine is `machine`, over `calls` while both are open. */
export function relayConsensus(
  consensus: ConsensusMember,
  calls: ThreadCalls,
  machine: Pick<MachineRelay, 'hurryIf'>,
): void {
  let told: StatusMessage | undefined;
  const tellStatus = () => {
    const status = statusOf(consensus);
    if (told !== undefined && isSame(status, told)) return;
    told = status;
    calls.tell('consensus.status', status);
  };
  consensus.onStatus(tellStatus);
  tellStatus();
  consensus.onLeadership((event) => calls.tell('consensus.leadership', event));
  calls.listen('machine.failed', ([code, message]) => {
    consensus.fail(toSkeinError(String(code), String(message), false));
  });
  serveClients(consensus, calls, machine);
  calls.serve('consensus.transfer', ([target]) =>
    consensus.transferLeadership((target as NodeId | null) ?? undefined),
  );
  calls.serve('consensus.add', ([node, kind]) =>
    consensus.addMember(node as NodeId, kind as MemberKind),
  );
  calls.serve('consensus.remove', ([node]) => consensus.removeMember(node as NodeId));
  calls.serve('consensus.oldest', () => consensus.oldestStored());
  calls.serve('consensus.discard', ([upTo]) => consensus.discardOld(upTo as LogIndex));
  calls.serve('consensus.stop', () => consensus.stop());
}

/** Serves writes and reads, and tells `machine` which entries their callers wait for. */
function serveClients(
  consensus: ConsensusMember,
  calls: ThreadCalls,
  machine: Pick<MachineRelay, 'hurryIf'>,
): void {
  let proposals = 0;
  let readPosition = 0;
  machine.hurryIf((index) => proposals > 0 || index <= readPosition);
  calls.serveByCallback('consensus.propose', ([data, deadlineMs, leaderWaitMs], answer) => {
    const submission = consensus.submit(data as Uint8Array, {
      deadlineMs: deadlineMs as number,
      leaderWaitMs: leaderWaitMs as number,
      onResult: (result) => {
        proposals--;
        const isHere = result.kind === 'applied' && result.result === undefined;
        answer((isHere ? result.index : result) satisfies ProposeAnswer);
      },
    });
    proposals++;
    return () => submission.withdraw();
  });
  calls.serve('consensus.position', async ([deadlineMs]) => {
    const position = await consensus.readPosition(deadlineMs as number);
    readPosition = Math.max(readPosition, position);
    return position;
  });
}
