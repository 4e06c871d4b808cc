/** The transitions of a scrub, which compares the copies in sync. None changes a copy's state. Pure. */

import { unreachable } from '../../../lib/invariant.ts';
import {
  copiesInSync,
  type Scrub,
  type VolumeStatus,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { copiesDiffer } from '../../../resources/storage/replicated/scrub.ts';

/** The transitions of the controller or an operator. */
export type ScrubRequest =
  | { readonly kind: 'request-scrub' }
  | { readonly kind: 'cancel-scrub'; readonly error: string };

/** The transitions of a node with a copy in sync. */
export type ScrubProgress = { readonly node: string; readonly run: string } & (
  | { readonly kind: 'begin-scrub' | 'digested' }
  | { readonly kind: 'scrubbed'; readonly differingBytes: number }
  | { readonly kind: 'scrub-failed'; readonly error: string }
);

export const SCRUB_INTERVAL_SECONDS = 7 * 24 * 3600;

/** `status.scrub` after `change`; undefined if that is not allowed. */
export function nextScrub(
  status: VolumeStatus,
  change: ScrubRequest | ScrubProgress,
  now: string,
): Scrub | undefined {
  const { scrub = {}, generations, primary } = status;
  const { requestedAt, digested = [], last } = scrub;
  if (change.kind === 'request-scrub') {
    // Allow no new scrub while a difference is unresolved. It could wrongly find the copies equal,
    // by comparing a damaged copy with a copy filled from it, or by skipping the chunks that
    // differ.
    if (copiesDiffer(status)) return undefined;
    return generations && !requestedAt ? { ...scrub, requestedAt: now } : undefined;
  }
  if (requestedAt === undefined) return undefined;
  if (change.kind === 'cancel-scrub') return { last, failure: { at: now, error: change.error } };
  const { node, run } = change;
  const nodes = copiesInSync(status).map((copy) => copy.node);
  const isPrimary = primary?.node === node;
  if (!nodes.includes(node)) return undefined;
  if (change.kind !== 'begin-scrub' && run !== scrub.run) return undefined;
  switch (change.kind) {
    case 'begin-scrub':
      return isPrimary ? { ...scrub, run, digested: undefined } : undefined;
    case 'digested':
      if (isPrimary || digested.includes(node)) return undefined;
      return { ...scrub, digested: [...digested, node] };
    case 'scrubbed':
      if (!isPrimary || !isDigested(status)) return undefined;
      return { last: { at: now, nodes, differingBytes: change.differingBytes } };
    case 'scrub-failed':
      return { last, failure: { at: now, error: change.error } };
    default:
      return unreachable(change);
  }
}

/**
 * True if there are in-sync copies other than the primary's, and all of them have computed their
 * digests for the current scrub run.
 */
export function isDigested(status: VolumeStatus): boolean {
  const peers = copiesInSync(status).filter(({ node }) => node !== status.primary?.node);
  return peers.length > 0 && peers.every(({ node }) => status.scrub?.digested?.includes(node));
}
