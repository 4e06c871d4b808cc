/**
 * Decides whether a node may write a status. From the new status it derives the transitions that
 * the node may have made, replays each on the old status, and compares the results. So
 * `transitions.ts` alone defines what each transition may change. Pure.
 */

import { sameJson } from '../../../resources/common/equality.ts';
import {
  type Copy,
  copyOn,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { ScrubProgress } from './scrub.ts';
import { type CopyTransition, type SessionTransition, transition } from './transitions.ts';

/** `cluster` is the id of the running cluster. */
export type Writer = { readonly node: string; readonly cluster: string };

/** True if `next` equals `old`, or follows from it by one transition that is `node`'s to make. */
export function isTransitionOf(
  { node, cluster }: Writer,
  old: VolumeStatus,
  next: VolumeStatus,
): boolean {
  const own = copyOn(next, node);
  if (own === undefined) return false;
  const key = old.primary?.node === node ? old.primary.key : undefined;
  const changes = [
    ...ofCopy(own, next),
    ...ofScrub(node, old, next),
    ...(key === undefined ? [] : ofSession(key, old, next)),
  ];
  const times = [
    ...next.copies.flatMap(({ since, failedAt }) => [since, failedAt]),
    next.scrub?.last?.at,
    next.scrub?.failure?.at,
  ].filter((time) => time !== undefined);
  return changes.some((change) =>
    times.some((now) => sameJson(transition(old, change, { cluster, now }), next)),
  );
}

function* ofCopy(own: Copy, next: VolumeStatus): Generator<CopyTransition> {
  const { node, link, diskId, receiver, problem, warning, found } = own;
  const { primary, seededAt: at, deviceBytes: sizeBytes } = next;
  yield { kind: 'report', node, facts: { problem, warning, found } };
  yield { kind: 'abandon', node };
  if (found) yield { kind: 'doubt', node, found };
  if (primary?.key) yield { kind: 'open', node, key: primary.key };
  if (diskId && at) yield { kind: 'seed', node, diskId, sizeBytes, at };
  if (diskId && receiver) yield { kind: 'announce', node, link, diskId, receiver };
}

function* ofSession(
  key: string,
  old: VolumeStatus,
  next: VolumeStatus,
): Generator<SessionTransition> {
  yield { kind: 'mounted', key };
  yield { kind: 'close', key };
  yield { kind: 'branch', key };
  yield { kind: 'fail-file-system', key };
  const generation = next.generations?.current;
  if (generation) yield { kind: 'advanced', key, generation };
  yield { kind: 'grow-device', key, sizeBytes: next.deviceBytes };
  yield { kind: 'grown', key, sizeBytes: next.fileSystemBytes };
  for (const { node, link, receiver } of old.copies) {
    const { reason, progress } = copyOn(next, node) ?? {};
    yield { kind: 'fail', key, link };
    if (reason !== undefined) yield { kind: 'drop', key, link, reason };
    if (progress !== undefined) yield { kind: 'progress', key, link, percent: progress };
    if (receiver) yield { kind: 'caught-up', key, link, receiverKey: receiver.key };
  }
}

function* ofScrub(node: string, old: VolumeStatus, next: VolumeStatus): Generator<ScrubProgress> {
  const { run = old.scrub?.run, last, failure } = next.scrub ?? {};
  if (run === undefined) return;
  yield { kind: 'begin-scrub', node, run };
  yield { kind: 'digested', node, run };
  if (last) yield { kind: 'scrubbed', node, run, differingBytes: last.differingBytes };
  if (failure) yield { kind: 'scrub-failed', node, run, error: failure.error };
}
