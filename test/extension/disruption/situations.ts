/** Holds and situations for the tests of the lease and of its users. */

import type { Situation } from '../../../src/extension/disruption/decide-claim.ts';
import type { Hold } from '../../../src/extension/disruption/holds.ts';
import type { Voters } from '../../../src/extension/disruption/observe-voters.ts';

const holding =
  (kind: Hold['holder']['kind'], stops: Hold['stops']) =>
  (node: string, more: Partial<Hold> = {}): Hold => ({
    holder: { kind, name: 'other' },
    node,
    stops,
    ...more,
  });

export const upgraded = holding('Upgrade', ['vote']);
export const rebooted = holding('RebootPolicy', ['vote', 'copies']);
export const paused = holding('NodeChaos', ['vote']);
export const cutOff = holding('NodeChaos', ['vote', 'copies']);
export const drained = holding('NodeChaos', []);

export type Differences = Partial<Omit<Situation, 'voters' | 'down'>> & {
  readonly voters?: Partial<Voters>;
  readonly unready?: readonly string[];
};

/** Default: the voters a, b and c are up, a leads, and nothing is held. */
export function situationWith({
  voters: given,
  unready = [],
  ...rest
}: Differences = {}): Situation {
  const voters = { leader: 'a', groups: [['a', 'b', 'c']], down: [], ...given };
  return { voters, down: new Set([...voters.down, ...unready]), holds: [], volumes: [], ...rest };
}
