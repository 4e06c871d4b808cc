/** Statuses of a replicated volume, each reached by real transitions. The primary is on node a. */

import { branchOf } from '../../../../src/features/volumes/kinds/generations.ts';
import {
  initialStatus,
  type Transition,
  transition,
} from '../../../../src/features/volumes/kinds/transitions.ts';
import {
  copyOn,
  type Found,
  type Receiver,
  type VolumeStatus,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';

export const context = { cluster: 'here', now: '2026-01-01T00:00:00Z' };
export const key = 'session';
export const SIZE = 16 * 1024 * 1024;

/** The status after `changes`. Throws if one is refused. */
export function after(status: VolumeStatus, ...changes: readonly Transition[]): VolumeStatus {
  return changes.reduce((before, change) => {
    const next = transition(before, change, context);
    if (next === undefined) throw new Error(`${change.kind} is refused`);
    return next;
  }, status);
}

/** The receiver on `node`. */
export function receiverOn(node: string, sizeBytes = SIZE): Receiver {
  return { key: `receiver-${node}`, address: '10.0.0.1', port: 27000, sizeBytes };
}

/** The transition by which `node` announces its receiver. */
export function announce(node: string, link: number, sizeBytes = SIZE) {
  const receiver = receiverOn(node, sizeBytes);
  return { kind: 'announce', node, link, diskId: `disk-${node}`, receiver } as const;
}

/** The transition by which `node` reports its disk. */
export function found(node: string, fields: Partial<Found> = {}): Transition {
  const disk = { diskId: `disk-${node}`, epoch: 3, wasInSync: true, sizeBytes: SIZE };
  return {
    kind: 'report',
    node,
    facts: { found: { ...disk, modifiedAt: context.now, ...fields } },
  };
}

/** The transition by which `node` reports a problem. */
export function broken(node: string, problem = 'it is broken'): Transition {
  return { kind: 'report', node, facts: { problem } };
}

/** The status after the next generation of the current branch. */
export function advanced(status: VolumeStatus): VolumeStatus {
  const { key = '' } = status.primary ?? {};
  const count = (status.generations?.current?.count ?? 0) + 1;
  const generation = { ...branchOf(status, key), count, offset: 4096 };
  return after(status, { kind: 'advanced', key, generation });
}

function caughtUp(status: VolumeStatus, node: string): VolumeStatus {
  const link = copyOn(status, node)?.link ?? 0;
  return after(status, { kind: 'caught-up', key, link, receiverKey: receiverOn(node).key });
}

export const seed = {
  kind: 'seed',
  node: 'a',
  diskId: 'disk-a',
  sizeBytes: SIZE,
  at: context.now,
} as const;
export const unseeded = after(initialStatus(context.cluster), { kind: 'add', node: 'a' });
/** The link of a is 2, and that of b is 3. */
export const added = after(
  unseeded,
  seed,
  { kind: 'promote', node: 'a' },
  { kind: 'open', node: 'a', key },
  { kind: 'grown', key, sizeBytes: SIZE },
  { kind: 'mounted', key },
  { kind: 'add', node: 'b' },
);
export const catchingUp = after(added, announce('b', 3));
export const healthy = caughtUp(catchingUp, 'b');
export const three = caughtUp(after(healthy, { kind: 'add', node: 'c' }, announce('c', 4)), 'c');
export const dropped = after(healthy, { kind: 'drop', key, link: 3, reason: 'it is slow' });
export const promoted = after(healthy, { kind: 'promote', node: 'b' });
export const closing = after(healthy, { kind: 'release' });
export const closed = after(closing, { kind: 'close', key });
export const primaryFailed = after(healthy, { kind: 'fail', key, link: 2 });
export const restored: VolumeStatus = { ...healthy, cluster: 'former' };
export const tracked = after(healthy, { kind: 'track-generations' });
export const branched = after(tracked, { kind: 'branch', key });
export const generation = { ...branchOf(branched, key), count: 1, offset: 4096 };
export const run = 'abc';
export const scrubbing = after(
  tracked,
  { kind: 'request-scrub' },
  { kind: 'begin-scrub', node: 'a', run },
);
export const digested = after(scrubbing, { kind: 'digested', node: 'b', run });
export const scrubbed = { kind: 'scrubbed', node: 'a', run, differingBytes: 4096 } as const;
