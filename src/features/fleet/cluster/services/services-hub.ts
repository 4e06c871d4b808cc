/** The hub's part: merges the exports of all clusters, assigns imports, and routes connections. */

import type { Namespace } from '../../../../../agents/common/kinds.ts';
import { untilAny } from '../../../../../agents/common/until-any.ts';
import { runReconciler } from '../../../../client/reconciler.ts';
import { runInSharedBudget } from '../../../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { HUBS } from '../../kinds/hub.ts';
import { fits } from '../../kinds/messages.ts';
import {
  SERVICES_ASSIGNMENT,
  SERVICES_REPORT,
  type ServicesAssignment,
  type ServicesReport,
} from '../../kinds/services.ts';
import { HUB, type HubContext } from '../common/context.ts';
import { hubOf, sitesOf } from '../common/site-objects.ts';
import { ClusterServices } from './cluster/cluster-services.ts';
import type { FleetSide } from './cluster/objects.ts';
import { HUB_FLOWS_MAX } from './flows/flow.ts';
import { connectThrough, refused, serveFlows } from './flows/protocol.ts';
import { Catalog } from './hub/catalog.ts';
import { Router } from './hub/router.ts';
import { EXPORTING_SITES, IMPORTING_SITES, sharingPolicyOf } from './hub/sharing-policy.ts';
import type { ServicePorts } from './ports.ts';

/** How long the hub waits for a site to connect to one of its pods. */
const SITE_ANSWER_MS = 5000;
/**
 * The pause after a round of assignments is REST_MS, plus REST_MS_PER_CLUSTER for each cluster that
 * was addressed. So a change that concerns 3,000 sites goes out at most twice a minute.
 */
const REST_MS = 250;
const REST_MS_PER_CLUSTER = 10;
const ROUND = 'round';

/** Runs until the context's signal fires. */
export async function runServicesHub(context: HubContext, ports: ServicePorts): Promise<void> {
  const { client, clock, signal } = context;
  const catalog = new Catalog();
  /** The hub's own Services and pods. */
  let own: ClusterServices | undefined;
  const router = new Router({
    catalog,
    clock,
    isConnected: (cluster) => cluster === HUB || context.isConnected(cluster),
    async connectAt(cluster, request) {
      if (cluster !== HUB) return connectThrough(context, cluster, SITE_ANSWER_MS)(request);
      if (own === undefined) throw refused('the hub exports nothing');
      return own.connectToPod(request);
    },
  });
  context.accept(SERVICES_REPORT);
  serveFlows(context, (request, site) => router.connect(request, site));

  let hasOwnReport = false;
  let ownAssignment: ServicesAssignment | undefined;
  let restUntilMs = Number.NEGATIVE_INFINITY;
  const assign = (cluster: string, assignment: ServicesAssignment): void => {
    if (cluster === HUB) ownAssignment = assignment;
    else context.assign(cluster, SERVICES_ASSIGNMENT, assignment);
  };
  const rounds = runReconciler({
    ...context,
    name: 'fleet-service-catalog',
    concurrency: 1,
    watches: [],
    async reconcile() {
      // Assign nothing until all exports are known; the hub's own report comes last. With only some
      // of the exports, a new leader would make sites delete the other imports.
      if (!hasOwnReport) return { kind: 'done' };
      const afterMs = Math.ceil(restUntilMs - clock.monotonicMs());
      if (afterMs > 0) return { kind: 'again', afterMs };
      const count = await runInSharedBudget(context, catalog.flush(assign));
      restUntilMs = clock.monotonicMs() + REST_MS + count * REST_MS_PER_CLUSTER;
      if (ownAssignment) await own?.store(ownAssignment);
      return { kind: 'done' };
    },
  });
  const changed = (): void => void (catalog.isDirty && rounds.add(ROUND));
  const setOwnReport = (report: ServicesReport | undefined): void => {
    catalog.setCluster(HUB, report && { labels: {}, report });
    hasOwnReport = true;
    changed();
  };
  const side: FleetSide = {
    cluster: HUB,
    ...ports,
    flowsMax: HUB_FLOWS_MAX,
    isConnected: () => true,
    report: setOwnReport,
    connect: (request) => router.connect(request, HUB),
  };
  // A cluster has one set of imports, so a hub that is a site too takes part only as a site.
  const takePart = async (): Promise<void> => {
    await follow(context, catalog, changed);
    while (!signal.aborted) {
      const isSite = hubOf(client) !== undefined;
      await untilRoleChanges(context, async (roleSignal) => {
        own = isSite ? undefined : new ClusterServices({ ...context, signal: roleSignal }, side);
        if (own) return own.run();
        setOwnReport(undefined);
        await untilAny(client, [], roleSignal);
      });
    }
  };
  await Promise.all([rounds.stopped, takePart()]);
}

/** Keeps the catalog in sync with the Sites and Namespaces. Resolves after the initial sync. */
async function follow(context: HubContext, catalog: Catalog, changed: () => void): Promise<void> {
  const { client, events, signal } = context;
  const sites = sitesOf(client);
  const namespaces = client.informer('Namespace');
  const stopSites = sites.subscribe(({ key }) => {
    if (key.name === HUB) return;
    const { metadata, status } = sites.get(key) ?? {};
    const report = metadata?.deletionTimestamp ? undefined : status?.services;
    // Validate the report again, because an administrator can also write a Site's status.
    const isSound = fits(SERVICES_REPORT.schema, report);
    catalog.setCluster(key.name, isSound ? { labels: metadata?.labels ?? {}, report } : undefined);
    changed();
  });
  const policyTexts = (namespace?: Namespace) =>
    [EXPORTING_SITES, IMPORTING_SITES].map((name) => namespace?.metadata.annotations?.[name]);
  const stopNamespaces = namespaces.subscribe((event) => {
    const before = event.type === 'modified' ? event.previous : undefined;
    if (sameJson(policyTexts(before), policyTexts(event.object))) return;
    const namespace = namespaces.get(event.key);
    const policy = namespace && sharingPolicyOf(namespace.metadata.annotations);
    for (const problem of policy?.problems ?? [])
      events.event(event.object, 'Warning', 'InvalidSiteSelector', problem);
    catalog.setPolicy(event.key.name, policy);
    changed();
  });
  for (const stop of [stopSites, stopNamespaces]) signal.addEventListener('abort', stop);
  for (const informer of [sites, namespaces, client.informer(HUBS.name)])
    await informer.whenSynced(signal);
}

/** Runs `work` with a signal that also fires when this cluster joins or leaves another hub. */
async function untilRoleChanges(
  { client, signal }: HubContext,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const ended = new AbortController();
  const stop = client
    .informer(HUBS.name)
    .subscribe(({ type }) => type !== 'modified' && ended.abort(), undefined, {
      changesOnly: true,
    });
  await work(AbortSignal.any([signal, ended.signal])).finally(stop);
}
