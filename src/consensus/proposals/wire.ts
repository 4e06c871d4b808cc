/**
 * The frames of the stream on which a follower forwards proposals. The follower numbers the stream's
 * proposals, and each frame has the number of its first one. If the leader counted them itself, one
 * lost frame would give every later write the result of another.
 *
 *     follower to leader:  [firstNumber, deadlineMs, [data, ...]]
 *     leader to follower:  [answer, ...], each [number, index, term] or [number, outcome]
 */

import { asIndex, asTerm } from '../../../raft/types.ts';
import { decode, encode } from '../../lib/codec.ts';
import { SkeinError } from '../../lib/errors.ts';
import { decodeOutcome, GROUP_ITEMS_MAX, type Outcome, type Placement } from './attempt.ts';

export const PROPOSALS_PROTOCOL = '/skein/proposals/1';

/** Proposals that are forwarded together. */
type Group = { readonly deadlineMs: number; readonly items: readonly Uint8Array[] };
type NumberedGroup = Group & { readonly firstNumber: number };

/** A placement can be followed by an outcome for the same proposal. */
export type Answer =
  | { readonly number: number; readonly placement: Placement }
  | { readonly number: number; readonly outcome: Outcome };

export function encodeGroup({ firstNumber, deadlineMs, items }: NumberedGroup): Uint8Array {
  return encode([firstNumber, deadlineMs, items]);
}

/** Throws for a malformed frame. */
export function decodeGroup(frame: Uint8Array): NumberedGroup {
  const [firstNumber, deadlineMs, items] = list(decode(frame));
  return { firstNumber: count(firstNumber), ...validGroup(deadlineMs, items) };
}

/** Throws config-invalid unless the two values, which a peer has sent, make a group. */
function validGroup(deadlineMs: unknown, items: unknown): Group {
  const isValid =
    typeof deadlineMs === 'number' &&
    deadlineMs > 0 &&
    Array.isArray(items) &&
    items.length <= GROUP_ITEMS_MAX &&
    items.every((item) => item instanceof Uint8Array);
  if (!isValid) throw malformed();
  return { deadlineMs, items };
}

export function encodeAnswers(answers: readonly Answer[]): Uint8Array {
  return encode(
    answers.map((answer) =>
      'placement' in answer
        ? [answer.number, answer.placement.index, answer.placement.term]
        : [answer.number, answer.outcome],
    ),
  );
}

/** Throws for a malformed frame. */
export function decodeAnswers(frame: Uint8Array): Answer[] {
  return list(decode(frame)).map((raw) => {
    const [first, second, third] = list(raw);
    const number = count(first);
    if (typeof second !== 'number') return { number, outcome: decodeOutcome(second) };
    return { number, placement: { index: asIndex(count(second)), term: asTerm(count(third)) } };
  });
}

function list(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw malformed();
  return value;
}

function count(value: unknown): number {
  if (!Number.isSafeInteger(value) || (value as number) < 0) throw malformed();
  return value as number;
}

function malformed(): SkeinError {
  return new SkeinError('config-invalid', 'malformed proposals');
}
