/** Records the elections that this node wins, and the terms that it has to give up. */

import type { Consensus, Election, StepDown } from '../../consensus/types.ts';
import type { Journal } from '../../contracts/journal.ts';
import { unreachable } from '../../lib/invariant.ts';

type Components = {
  readonly consensus: Pick<Consensus, 'onLeadership'>;
  readonly journal: Pick<Journal, 'record'>;
  /** The name of a member's node. */
  readonly nameOf: (peer: string) => string;
};

const STEP_DOWNS: Readonly<Record<StepDown, string>> = {
  disk: 'its disk did not answer',
  apply: 'its main thread was stalled and applied no entries',
  commit: 'its entries did not reach the disks of a majority of the voters',
  impaired: 'the node was impaired',
  'no-quorum': 'it could not reach a majority of the voters',
};

/** Returns a function that ends the recording. */
export function recordElections(components: Components, node: string): () => void {
  const { consensus, journal, nameOf } = components;
  const subject = { apiVersion: 'v1', kind: 'Node', name: node };
  return consensus.onLeadership((event) => {
    if (event.kind === 'gained') {
      const { term, election } = event;
      const cause = election === undefined ? '' : `: ${causeOf(election, nameOf)}`;
      const text = `${node} became leader in term ${term}${cause}`;
      const details =
        election === undefined || election.cause === 'start'
          ? []
          : [`It knew no leader for ${Math.round(election.vacantMs)} ms.`];
      journal.record({ topic: 'election', subject, text, details });
    } else if (event.stepDown !== undefined) {
      const text = `${node} gave up leadership of term ${event.term}: ${STEP_DOWNS[event.stepDown]}`;
      journal.record({ topic: 'election', subject, text });
    }
  });
}

function causeOf(election: Election, nameOf: Components['nameOf']): string {
  switch (election.cause) {
    case 'start':
      return 'it had started and found no leader';
    case 'transfer':
      return `${nameOf(election.previous)} transferred leadership to it`;
    case 'connection':
      return `the connection to the leader ${nameOf(election.previous)} broke`;
    case 'silence':
      return `the leader ${nameOf(election.previous)} sent no heartbeat within the election timeout`;
    case 'return':
      return 'it had stepped down, and a majority elected it again';
    default:
      return unreachable(election);
  }
}
