/**
 * Detects copies of a member's data directory. A key identifies a member for ever, but the data
 * directory can be copied, or restored from an old copy. Then two processes run with one key, or a
 * process has the right key but has forgotten the member's Raft votes and acknowledged writes. So
 * each hello message carries the member's number of starts and an id of this start (its
 * incarnation), and the receiving member checks them before it uses the connection.
 */

import { encode } from '../lib/codec.ts';
import type { PeerId } from './types.ts';

/** The start that a hello message claims. */
export type Claim = {
  /** Number of the member's starts, including this one; 0 from members that do not count them. */
  readonly start: number;
  /** Identifies this start of the process. */
  readonly incarnation: string;
};

/**
 * `older-copy`: the member has started again since the claimed start. `in-use`: another process
 * runs with the same key. `superseded`: the peer is no longer a member, because a surviving node
 * recovered the cluster without it; `detail` then holds the id of the recovered cluster.
 */
export type RefusalKind = (typeof REFUSAL_KINDS)[number];
const REFUSAL_KINDS = ['older-copy', 'in-use', 'superseded'] as const;

/** Why a hello message was refused; sent to the refused peer. */
export type Refusal = {
  readonly kind: RefusalKind;
  readonly detail: string;
  /** With `superseded`: how the peer may return. Secret, and opaque to the mesh. */
  readonly offer?: string;
};

/** Our own start, and the checks of other members' starts. */
export type Introduction = {
  /** See `nextStart`. */
  readonly start: number;
  /** Checks a member's claim; undefined accepts it. */
  readonly check: (peer: PeerId, claim: Claim) => Refusal | undefined;
  /**
   * Returns why a peer is not a member any more, to be sent to it; undefined if unknown. Default:
   * always unknown.
   */
  readonly nonMemberRefusal?: (peer: PeerId) => Refusal | undefined;
  /** A member refused us: this process must not continue with its key. */
  readonly onRefused: (by: PeerId, refusal: Refusal) => void;
};

/** The default before `introduce`: counts no starts and accepts every claim. */
export const UNINTRODUCED: Introduction = {
  start: 0,
  check: () => undefined,
  onRefused: () => {},
};

/**
 * Returns the start number that this process claims. The number is saved only when a quorum has
 * admitted the process, right before the cluster records it. Otherwise an older copy could reach
 * the current number just by restarting often enough.
 */
export const nextStart = ({ starts = 0 }: { readonly starts?: number }): number => starts + 1;

/** Checks `claim` against the member's newest known start. */
export function checkClaim(
  claim: Claim,
  recorded: Partial<Claim> | undefined,
): Refusal | undefined {
  const { start = 0, incarnation = '' } = recorded ?? {};
  const known = claim.start === start && claim.incarnation === incarnation;
  // Members of the first release do not count starts: one that was downgraded must not be refused.
  if (claim.start === 0 || claim.start > start || known) return undefined;
  const detail = `this is its start ${claim.start}, and start ${start} is known already`;
  return { kind: 'older-copy', detail };
}

const DETAIL_LENGTH_MAX = 512;
const OFFER_LENGTH_MAX = 16 * 1024;

/** Encodes a refusal. */
export function refusalFrame({ kind: refused, ...rest }: Refusal): Uint8Array {
  return encode({ refused, ...rest });
}

/** Decodes a refusal; undefined if the value is none. */
export function parseRefusal(value: unknown): Refusal | undefined {
  const { refused, detail, offer } = (value ?? {}) as Record<string, unknown>;
  const kind = REFUSAL_KINDS.find((known) => known === refused);
  const offered = typeof offer === 'string' && offer.length <= OFFER_LENGTH_MAX && { offer };
  return kind && { kind, detail: String(detail ?? '').slice(0, DETAIL_LENGTH_MAX), ...offered };
}
