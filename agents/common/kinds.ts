/** The generated types of the built-in kinds, by a short path for all agents. */

export type * from '../../src/resources/generated/kinds.ts';
