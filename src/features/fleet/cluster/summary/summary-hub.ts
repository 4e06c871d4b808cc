/** A hub's part: accepts the summaries, and counts its sites for Prometheus. */

import { once } from 'node:events';
import { gauge, type Instruments } from '../../../../lib/instruments.ts';
import { BUNDLE_STATES } from '../../kinds/bundle-sections.ts';
import { factsOf, type SiteFacts } from '../../kinds/site-facts.ts';
import { SUMMARY_REPORT } from '../../kinds/summary.ts';
import type { HubContext } from '../common/context.ts';
import { sitesOf } from '../common/site-objects.ts';

export type SummaryHubPorts = { readonly instruments: Pick<Instruments, 'collect'> };

// No metric label holds text from a site, so a site cannot add time series.
const SITES = gauge('skein_fleet_sites', 'Sites of this hub, connected or offline.', ['state']);
const UNHEALTHY = gauge('skein_fleet_unhealthy_sites', 'Sites whose condition Healthy is False.');
const DRIFTED = gauge('skein_fleet_drifted_sites', 'Sites that have repaired drift lately.');
const BUNDLES = gauge('skein_fleet_site_bundles', 'Bundles at all sites, as last reported.', [
  'state',
]);

export async function runSummaryHub(
  context: HubContext,
  { instruments }: SummaryHubPorts,
): Promise<void> {
  const { client, signal } = context;
  context.accept(SUMMARY_REPORT);
  // Keep each Site's facts up to date here, so that a scrape need not parse every Site.
  const sites = new Map<string, SiteFacts>();
  const sum = (of: (site: SiteFacts) => number | boolean) =>
    sites.values().reduce((total, site) => total + Number(of(site)), 0);
  const ends = [
    sitesOf(client).subscribe((event) => {
      if (event.type === 'deleted') sites.delete(event.key.name);
      else sites.set(event.key.name, factsOf(event.object));
    }),
    instruments.collect(SITES, () => [
      [sum((site) => site.isConnected), 'connected'],
      [sum((site) => !site.isConnected), 'offline'],
    ]),
    instruments.collect(UNHEALTHY, () => sum((site) => site.isUnhealthy)),
    instruments.collect(DRIFTED, () => sum((site) => site.driftCount > 0)),
    instruments.collect(BUNDLES, () =>
      BUNDLE_STATES.map((state) => [sum((site) => site.bundleCounts[state] ?? 0), state]),
    ),
  ];
  if (!signal.aborted) await once(signal, 'abort');
  for (const end of ends) end();
}
