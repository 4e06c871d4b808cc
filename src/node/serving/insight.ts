/** Starts the journal, and provides `why` and the overview, whose code is loaded at first use. */

import type { Insight, InsightSource } from '../../api/insight/types.ts';
import type { StreamsFor } from '../../api/streams/pod-target.ts';
import type { Client } from '../../client/types.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import { recordElections } from '../../diagnostics/journal/elections.ts';
import { SharedJournal } from '../../diagnostics/journal/shared-journal.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Random } from '../../lib/random.ts';
import type { ClusterCore } from '../cluster-core.ts';
import { readMembers } from '../members/members.ts';
import { cidrsOf } from '../settings/cluster-cidrs.ts';
import type { NodeConfig } from '../settings/settings.ts';
import type { StopList } from '../stop-list.ts';

type Components = {
  readonly core: ClusterCore;
  readonly clock: Clock;
  readonly random: Random;
  readonly stops: StopList;
  readonly status: () => NodeStatusReport;
};

type Readers = { readonly client: Client; readonly streamsFor: StreamsFor };

export type NodeInsight = Required<Pick<InsightSource, 'load'>> & {
  readonly journal: Journal;
  /** Sets the readers that come with the API server. */
  readWith(readers: Readers): void;
  /** Throws overloaded before `readWith`. */
  client(): Client;
};

/** Starts before the API, which records evictions and serves the answers. */
export function startInsight(
  components: Components,
  { nodeName, networkPolicy }: Pick<NodeConfig, 'nodeName' | 'networkPolicy'>,
): NodeInsight {
  const { core, clock, random, stops, status } = components;
  const { mesh, consensus, store } = core;
  const journal = new SharedJournal({ mesh, clock, random });
  const nameOf = (peer: string) =>
    readMembers(store).find((one) => one.peer === peer)?.node ?? peer;
  const endElections = recordElections({ consensus, journal, nameOf }, nodeName);
  stops.add('journal', async () => {
    endElections();
    journal.stop();
  });
  let readers: Readers | undefined;
  let insight: Insight | undefined;
  const started = () => {
    if (readers === undefined) throw new SkeinError('overloaded', 'the node is starting');
    return readers;
  };
  return {
    journal,
    client: () => started().client,
    readWith({ client, streamsFor }) {
      readers = { client, streamsFor };
    },
    async load() {
      const { createInsight } = await import('../../diagnostics/overview/node-insight.ts');
      const network = { networkPolicy, ...cidrsOf(core.cluster) };
      insight ??= createInsight({
        ...started(),
        network,
        store,
        consensus,
        mesh,
        journal,
        clock,
        status,
      });
      return insight;
    },
  };
}
