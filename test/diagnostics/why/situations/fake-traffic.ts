/** A network in which every probe passes, until a test says otherwise. */

import type {
  Hop,
  Traffic,
  TrafficNode,
} from '../../../../src/diagnostics/traffic/observations.ts';
import type { Outcome } from '../../../../src/diagnostics/traffic/protocol.ts';

export const replica = (peer: string): TrafficNode => ({
  peer,
  role: 'replica',
  isConnected: true,
  isMetered: false,
  apiPort: 6443,
});

export class FakeTraffic implements Traffic {
  readonly nodes = new Map(['a', 'b'].map((name) => [name, replica(name)]));
  apiAddress: string | undefined;
  addressesMax = 16;
  cidrs: Record<string, string[]> = { a: ['192.0.2.1/24'], b: ['192.0.2.2/24'] };
  /** Every hop that explainers have asked for. */
  asked: Hop[] = [];
  answer: (hop: Hop) => Outcome | undefined = () => 'open';
  isBeyondLimit = () => false;

  cidrsOf(node: string) {
    return this.cidrs[node];
  }

  outcomeOf(hop: Hop) {
    this.asked.push(hop);
    return this.answer(hop);
  }
}
