/** A site's part: connects the cluster's exports and imports with the hub. */

import { SERVICES_ASSIGNMENT, SERVICES_REPORT } from '../../kinds/services.ts';
import { HUB, type SiteContext } from '../common/context.ts';
import { ClusterServices } from './cluster/cluster-services.ts';
import { SITE_FLOWS_MAX } from './flows/flow.ts';
import { connectThrough, serveFlows } from './flows/protocol.ts';
import type { ServicePorts } from './ports.ts';

/** How long a site waits for a connection. It exceeds the time for all of the hub's attempts. */
const HUB_ANSWER_MS = 18_000;

/** Runs until the context's signal fires. */
export async function runServicesSite(context: SiteContext, ports: ServicePorts): Promise<void> {
  const services = new ClusterServices(context, {
    cluster: context.site,
    ...ports,
    flowsMax: SITE_FLOWS_MAX,
    isConnected: () => context.isConnected(),
    report: (report) => context.report(SERVICES_REPORT, report),
    connect: connectThrough(context, HUB, HUB_ANSWER_MS),
  });
  context.onAssignment(SERVICES_ASSIGNMENT, (assignment) => services.store(assignment));
  context.onConnection(() => services.reconcileAll());
  serveFlows(context, (request) => services.connectToPod(request));
  await services.run();
}
