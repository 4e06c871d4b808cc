/** The `sequence` of an assignment: the Bundle's round, then the Site's count of label changes. Pure. */

const SEQUENCES_PER_ROUND = 100_000;

export const sequenceOf = (round: number, labelChanges: number): number =>
  round * SEQUENCES_PER_ROUND + Math.min(labelChanges, SEQUENCES_PER_ROUND - 1);

export const roundOf = (sequence: number): number => Math.floor(sequence / SEQUENCES_PER_ROUND);

export const labelChangesIn = (sequence: number): number => sequence % SEQUENCES_PER_ROUND;
