/**
 * The state machine of a ReplicatedVolume. Each result is written with the resourceVersion that it
 * was computed from, so Raft orders all transitions. README.md says why no write is lost. Pure.
 */

import { unreachable } from '../../../lib/invariant.ts';
import { COPIES_IN_DOUBT_MAX } from '../../../resources/storage/replicated/limits.ts';
import {
  COPIES_MAX,
  COPIES_WANTED,
  type Copy,
  copiesInSync,
  copyOn,
  DIVERGED,
  type Found,
  type Generations,
  isInDoubt,
  type PlacedGeneration,
  type Receiver,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { copiesDiffer, isDisputed } from '../../../resources/storage/replicated/scrub.ts';
import { FILE_SYSTEM_FAILED, isFailed } from '../../../resources/storage/replicated/summary.ts';
import { branchOf, hasBranch, isOlder, withBranch } from './generations.ts';
import { nextScrub, type ScrubProgress, type ScrubRequest } from './scrub.ts';

/** The controller's transitions. None can lose a write, whenever it is made. */
export type ControllerTransition =
  | { readonly kind: 'add' | 'remove' | 'promote' | 'reject' | 'retry'; readonly node: string }
  | { readonly kind: 'release' }
  | { readonly kind: 'track-generations' };

/**
 * The operator's transition. It keeps the copy on `node`, and discards any data that only the other
 * copies have.
 */
export type Choice = { readonly kind: 'choose'; readonly node: string };

/** A node's transitions, about its own copy. */
export type CopyTransition = { readonly node: string } & (
  | {
      readonly kind: 'seed';
      readonly diskId: string;
      readonly sizeBytes: number;
      readonly at: string;
    }
  | { readonly kind: 'open'; readonly key: string }
  | { readonly kind: 'abandon' }
  | { readonly kind: 'doubt'; readonly found: Found }
  | {
      readonly kind: 'announce';
      readonly link: number;
      readonly diskId: string;
      readonly receiver: Receiver;
    }
  | { readonly kind: 'report'; readonly facts: Pick<Copy, 'problem' | 'warning' | 'found'> }
);

/** The primary's transitions. They are refused unless `key` is that of the current session. */
export type SessionTransition = { readonly key: string } & (
  | { readonly kind: 'mounted' | 'close' | 'branch' | 'fail-file-system' }
  | { readonly kind: 'advanced'; readonly generation: PlacedGeneration }
  | { readonly kind: 'drop'; readonly link: number; readonly reason: string }
  | { readonly kind: 'fail'; readonly link: number }
  | { readonly kind: 'progress'; readonly link: number; readonly percent: number }
  | { readonly kind: 'caught-up'; readonly link: number; readonly receiverKey: string }
  | { readonly kind: 'grow-device' | 'grown'; readonly sizeBytes: number }
);

export type Transition =
  | ControllerTransition
  | Choice
  | CopyTransition
  | SessionTransition
  | ScrubRequest
  | ScrubProgress;

/** `cluster` is the id of the running cluster, `now` an RFC 3339 time. */
export type TransitionContext = { readonly cluster: string; readonly now: string };

type CopyState = Pick<Copy, 'state' | 'since' | 'reason'>;

const NOT_FAILED = { failedAt: undefined, failure: undefined };

/** `status.generations` of a volume that has just begun to track them. */
export const NO_GENERATIONS_YET: Generations = { fromEpoch: 0, branches: [] };

/** The status of a new volume. */
export function initialStatus(cluster: string): VolumeStatus {
  return { cluster, epoch: 0, copies: [], deviceBytes: 0, fileSystemBytes: 0 };
}

/** The status after `change`; undefined if it is not allowed in this state. */
export function transition(
  status: VolumeStatus,
  change: Transition,
  context: TransitionContext,
): VolumeStatus | undefined {
  const { now } = context;
  if (change.kind === 'choose') return choose(status, change.node, context);
  if (isInDoubt(status, context.cluster)) {
    if (change.kind !== 'report') return undefined;
    const mayJoin = change.facts.found && status.copies.length < COPIES_IN_DOUBT_MAX;
    const joined = mayJoin && add(status, change.node, outOfDate('it is not in the backup', now));
    return byNode(joined || status, change, now);
  }
  switch (change.kind) {
    case 'add':
    case 'remove':
    case 'promote':
    case 'reject':
    case 'retry':
    case 'release':
    case 'track-generations':
      return byController(status, change, now);
    case 'doubt': {
      const report = { kind: 'report', node: change.node, facts: { found: change.found } } as const;
      return status.generations && transition({ ...status, cluster: DIVERGED }, report, context);
    }
    case 'request-scrub':
    case 'cancel-scrub':
    case 'begin-scrub':
    case 'digested':
    case 'scrubbed':
    case 'scrub-failed': {
      const scrub = nextScrub(status, change, now);
      return scrub && { ...status, scrub };
    }
    case 'seed':
    case 'open':
    case 'abandon':
    case 'announce':
    case 'report':
      return byNode(status, change, now);
    default:
      return bySession(status, change, now);
  }
}

function byController(
  status: VolumeStatus,
  change: ControllerTransition,
  now: string,
): VolumeStatus | undefined {
  const { primary, copies } = status;
  if (change.kind === 'release') {
    if (primary === undefined || primary.isClosing) return undefined;
    return { ...status, primary: primary.key ? { ...primary, isClosing: true } : undefined };
  }
  if (change.kind === 'track-generations') {
    if (status.generations) return undefined;
    return { ...status, generations: NO_GENERATIONS_YET };
  }
  const { kind, node } = change;
  const copy = copyOn(status, node);
  switch (kind) {
    case 'add':
      if (copies.length >= (status.seededAt ? COPIES_MAX : 1)) return undefined;
      return add(status, node, outOfDate('it is new', now));
    case 'remove':
      if (copy === undefined || primary?.node === node) return undefined;
      if (copy.state === 'InSync' && copiesInSync(status).length <= COPIES_WANTED) return undefined;
      if (copy.state === 'InSync' && !hasSoundCopyBeside(status, node)) return undefined;
      return { ...status, copies: copies.filter((one) => one !== copy) };
    case 'promote':
      if (copy?.state !== 'InSync' || primary?.node === node) return undefined;
      return { ...withoutSession(status), primary: { node } };
    case 'reject':
      if (primary?.node !== node || primary.key || copy?.failedAt) return undefined;
      return edit(status, node, { failedAt: now, failure: copy?.warning });
    case 'retry':
      if (!copy?.failedAt) return undefined;
      return edit(status, node, { ...NOT_FAILED, retries: (copy.retries ?? 0) + 1 });
    default:
      return unreachable(kind);
  }
}

function byNode(
  status: VolumeStatus,
  change: Exclude<CopyTransition, { kind: 'doubt' }>,
  now: string,
): VolumeStatus | undefined {
  const { node } = change;
  const { primary } = status;
  const copy = copyOn(status, node);
  if (copy === undefined) return undefined;
  switch (change.kind) {
    case 'seed': {
      if (status.seededAt !== undefined) return undefined;
      const seeded = edit(status, node, { ...inSync(now), diskId: change.diskId });
      return { ...seeded, seededAt: change.at, deviceBytes: change.sizeBytes };
    }
    case 'open': {
      if (primary?.node !== node || primary.isClosing) return undefined;
      // Opening a failed copy would mark the healthy copy out of date before the controller could
      // promote the healthy one.
      if (copy.failedAt && hasSoundCopyBeside(status, node)) return undefined;
      const why = 'the volume was not unmounted in order';
      const compared = status.isDirty ? onlyInSync(status, node, outOfDate(why, now)) : status;
      const linked = compared.copies.reduce((next, one) => relink(next, one.node), compared);
      return { ...linked, isDirty: true, primary: { node, key: change.key } };
    }
    case 'abandon':
      return primary?.node === node ? withoutSession(status) : undefined;
    case 'announce': {
      const { link, diskId, receiver } = change;
      if (copy.link !== link || primary?.key === undefined) return undefined;
      if (copy.state === 'InSync' && copy.diskId !== diskId) return undefined;
      if (copy.state === 'OutOfDate' && isDisputed(status, copy)) return undefined;
      // A new file holds only zeros. Mark it as 0% caught up, so that an operator does not mistake
      // it for an older but complete file system.
      const blank = copy.diskId === diskId ? {} : { progress: 0 };
      return edit(status, node, { diskId, receiver, ...blank });
    }
    case 'report':
      return edit(status, node, change.facts);
    default:
      return unreachable(change);
  }
}

function bySession(
  status: VolumeStatus,
  change: SessionTransition,
  now: string,
): VolumeStatus | undefined {
  const { primary, generations } = status;
  if (primary?.key !== change.key) return undefined;
  const peers = status.copies.filter(({ node }) => node !== primary.node);
  const peer = peers.find(({ link }) => 'link' in change && link === change.link);
  switch (change.kind) {
    case 'mounted':
      return { ...status, primary: { ...primary, isMounted: true } };
    case 'close':
      // After a failure of the primary's copy the volume stays dirty: a write that failed on the
      // primary's disk may have reached the other copies.
      if (copyOn(status, primary.node)?.failedAt) return withoutSession(status);
      return { ...withoutSession(status), isDirty: undefined };
    case 'drop':
      return peer && drop(status, peer, outOfDate(change.reason, now));
    case 'fail': {
      const failed = { ...outOfDate('its disk returned an error', now), failedAt: now };
      if (peer) return drop(status, peer, failed);
      const isOwn = copyOn(status, primary.node)?.link === change.link;
      return isOwn ? edit(status, primary.node, { failedAt: now }) : undefined;
    }
    case 'fail-file-system':
      return (
        generations && edit(status, primary.node, { failedAt: now, failure: FILE_SYSTEM_FAILED })
      );
    case 'branch': {
      const branch = branchOf(status, change.key);
      if (!generations || hasBranch(generations, branch)) return undefined;
      return { ...status, generations: withBranch(generations, branch) };
    }
    case 'advanced': {
      const { generation: current } = change;
      if (!generations || !hasBranch(generations, current)) return undefined;
      if (!isOlder(generations.current, current)) return undefined;
      return { ...status, generations: { ...generations, current } };
    }
    case 'progress':
      if (peer?.state !== 'OutOfDate') return undefined;
      return edit(status, peer.node, { progress: change.percent });
    case 'caught-up':
      if (peer?.receiver?.key !== change.receiverKey) return undefined;
      return { ...edit(status, peer.node, inSync(now)), isProvisioned: true };
    case 'grow-device': {
      const isTooSmall = ({ state, receiver }: Copy) =>
        receiver ? receiver.sizeBytes < change.sizeBytes : state === 'InSync';
      if (change.sizeBytes <= status.deviceBytes || peers.some(isTooSmall)) return undefined;
      return { ...status, deviceBytes: change.sizeBytes };
    }
    case 'grown':
      return { ...status, fileSystemBytes: change.sizeBytes };
    default:
      return unreachable(change);
  }
}

function choose(
  status: VolumeStatus,
  node: string,
  { cluster, now }: TransitionContext,
): VolumeStatus | undefined {
  const copy = copyOn(status, node);
  const diskId = isInDoubt(status, cluster) ? copy?.found?.diskId : copy?.diskId;
  if (copy === undefined || diskId === undefined) return undefined;
  const others = outOfDate(`an operator chose the copy on ${node}`, now);
  const chosen = { ...inSync(now), diskId, ...NOT_FAILED };
  const next = edit(onlyInSync(withoutSession(status), node, others), node, chosen);
  const rankOf = (one: Copy) => (one.node === node ? 0 : one.found ? 1 : 2);
  const kept = next.copies.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, COPIES_MAX);
  const epoch = Math.max(status.epoch, ...status.copies.map(({ found }) => found?.epoch ?? 0)) + 1;
  return {
    ...next,
    cluster,
    epoch,
    ...(status.generations && { generations: { fromEpoch: epoch, branches: [] } }),
    ...(copiesDiffer(status) && { scrub: { requestedAt: now } }),
    copies: next.copies
      .filter((one) => kept.includes(one))
      .map((one) => ({ ...one, found: undefined })),
    isDirty: true,
    seededAt: status.seededAt ?? now,
    // The volume may have grown after the backup, or after this copy fell behind.
    deviceBytes: Math.max(status.deviceBytes, copy.found?.sizeBytes ?? 0),
    fileSystemBytes: 0,
  };
}

function add(status: VolumeStatus, node: string, fields: CopyState): VolumeStatus | undefined {
  if (copyOn(status, node)) return undefined;
  const epoch = status.epoch + 1;
  return { ...status, epoch, copies: [...status.copies, { node, link: epoch, ...fields }] };
}

function hasSoundCopyBeside(status: VolumeStatus, node: string): boolean {
  return copiesInSync(status).some((copy) => copy.node !== node && !isFailed(copy));
}

function inSync(now: string): Partial<Copy> {
  return { state: 'InSync', since: now, reason: undefined, progress: undefined };
}

function outOfDate(reason: string, now: string): CopyState {
  return { state: 'OutOfDate', since: now, reason };
}

function edit(status: VolumeStatus, node: string, fields: Partial<Copy>): VolumeStatus {
  const copies = status.copies.map((copy) => (copy.node === node ? { ...copy, ...fields } : copy));
  return { ...status, copies };
}

function onlyInSync(status: VolumeStatus, node: string, others: Partial<Copy>): VolumeStatus {
  return copiesInSync(status)
    .filter((copy) => copy.node !== node)
    .reduce((next, copy) => edit(next, copy.node, others), status);
}

function drop(status: VolumeStatus, peer: Copy, fields: Partial<Copy>): VolumeStatus {
  const kept = peer.state === 'OutOfDate' ? { since: peer.since } : {};
  return relink(edit(status, peer.node, { ...fields, ...kept }), peer.node);
}

function relink(status: VolumeStatus, node: string): VolumeStatus {
  const epoch = status.epoch + 1;
  return { ...edit(status, node, { link: epoch, receiver: undefined }), epoch };
}

function withoutSession(status: VolumeStatus): VolumeStatus {
  const copies = status.copies.map((copy) => ({ ...copy, receiver: undefined }));
  return { ...status, copies, primary: undefined };
}
