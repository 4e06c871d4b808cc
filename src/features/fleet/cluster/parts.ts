/** The parts that run on the leader of a hub, and on that of a site. */

import { runAccessHub } from './access/access-hub.ts';
import { runAccessSite } from './access/access-site.ts';
import { runBundlesSite } from './bundles/bundles-site.ts';
import type { FleetPart, HubContext, SiteContext } from './common/context.ts';
import type { FleetPorts } from './ports.ts';
import { runRolloutHub } from './rollout/rollout-hub.ts';
import { runServicesHub } from './services/services-hub.ts';
import { runServicesSite } from './services/services-site.ts';
import { runSummaryHub } from './summary/summary-hub.ts';
import { runSummarySite } from './summary/summary-site.ts';

export function hubParts(ports: FleetPorts): FleetPart<HubContext>[] {
  return [
    (context) => runAccessHub(context, ports.access),
    (context) => runSummaryHub(context, ports.summary),
    (context) => runServicesHub(context, ports.services),
    (context) => runRolloutHub(context, ports),
  ];
}

export function siteParts(ports: FleetPorts): FleetPart<SiteContext>[] {
  return [
    (context) => runAccessSite(context, ports.access),
    (context) => runSummarySite(context, ports.summary),
    (context) => runServicesSite(context, ports.services),
    (context) => runBundlesSite(context, ports),
  ];
}
