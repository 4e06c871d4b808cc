/** Why a lab's leader changed, from the journal that `skein why leader` reads. */

import type { Overview } from '../../../src/contracts/diagnostics.ts';
import type { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { waitFor } from './cluster.ts';

const ELECTED = /^\S+ became leader in term (\d+): (.*)$/;

/** The journal's words for each way to lose a leader. */
export const CAUSES = {
  connection: (leader: string) => `the connection to the leader ${leader} broke`,
  silence: (leader: string) => `the leader ${leader} sent no heartbeat within the election timeout`,
  transfer: (leader: string) => `${leader} transferred leadership to it`,
};

/** Waits until `host` knows an election after `term`; returns the causes of all, the first one first. */
export function electionsAfter(client: ApiClient, host: string, term: number): Promise<string[]> {
  return waitFor(`an election after term ${term}`, async () => {
    const { timeline } = await client.json<Overview>(host, '/skein/v1/overview');
    const causes = timeline.toReversed().flatMap(({ text }) => {
      const [, won, cause = ''] = ELECTED.exec(text) ?? [];
      return Number(won) > term ? [cause] : [];
    });
    return causes.length > 0 && causes;
  });
}
