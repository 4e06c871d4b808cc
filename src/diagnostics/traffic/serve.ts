/** The only part of the probes that a node loads at its start. */

import type { Inbox } from '../../actors/messages/inbox.ts';
import type { Prober } from './prober.ts';
import { type ProberComponents, TRAFFIC_HOST, TRAFFIC_PROBES } from './protocol.ts';

/** Starts answering. The code loads at the first call. */
export function serveProbes(inbox: Inbox, components: ProberComponents): void {
  let prober: Promise<Prober> | undefined;
  const load = () => {
    prober ??= import('./prober.ts').then(({ Prober }) => new Prober(components));
    return prober;
  };
  inbox.serve(TRAFFIC_HOST, async () => (await load()).host());
  inbox.serve(TRAFFIC_PROBES, async (probes) => (await load()).probe(probes));
}
