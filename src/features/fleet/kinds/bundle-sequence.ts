/**
 * The `sequence` that orders a Bundle's assignments to a site. It combines the Bundle's
 * `status.round` (the high digits) with the Site's count of label changes (the low digits). Pure.
 */

const SEQUENCES_PER_ROUND = 100_000;

export const sequenceOf = (round: number, labelChanges: number): number =>
  round * SEQUENCES_PER_ROUND + Math.min(labelChanges, SEQUENCES_PER_ROUND - 1);

export const roundOf = (sequence: number): number => Math.floor(sequence / SEQUENCES_PER_ROUND);

export const labelChangesIn = (sequence: number): number => sequence % SEQUENCES_PER_ROUND;
