/** The API server of one node: verbs over the store, authorization, and the HTTPS server. */

import { Aggregator } from '../../api/aggregation/aggregator.ts';
import type { AuditLog } from '../../api/audit/audit-log.ts';
import { auditedVerbs } from '../../api/audit/audited-verbs.ts';
import { type Authenticator, createAuthenticator } from '../../api/auth/authenticator.ts';
import type { Authorizer } from '../../api/auth/authorizer.ts';
import {
  createLiveObjects,
  createServiceAccountTokens,
  type ServiceAccountTokens,
} from '../../api/auth/service-account-tokens.ts';
import { replicatedTokenKeys, type TokenKeys } from '../../api/auth/token-keys.ts';
import { LiveKinds } from '../../api/custom/live-kinds.ts';
import { OutlineReader } from '../../api/custom/outline.ts';
import { BuiltInMetrics } from '../../api/custom-metrics/built-in.ts';
import { createMetricsClient } from '../../api/custom-metrics/client.ts';
import { fixedKinds, KindCatalog } from '../../api/discovery/catalog.ts';
import type { HealthCheck } from '../../api/http/health.ts';
import type { Listener, ListenerOptions } from '../../api/http/listener.ts';
import { type KubeletComponents, startKubeletServer } from '../../api/kubelet/server.ts';
import type { DiagnosticRoutes } from '../../api/server/diagnostic-routes.ts';
import { type ApiServer, createApiServer } from '../../api/server/server.ts';
import type { StreamsFor } from '../../api/streams/endpoints.ts';
import type { ApiVerbs, TokenIssuer } from '../../api/types.ts';
import { usageKinds } from '../../api/usage/kinds.ts';
import { createVerbs } from '../../api/verbs/index.ts';
import { createLocalClient, type LocalClient } from '../../client/local-client.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { NodeInternals } from '../../contracts/node-details.ts';
import type { ClusterUsage, CustomMetrics } from '../../contracts/usage.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import { VERSION } from '../../lib/version.ts';
import { certificateNames } from '../../membership/api-names.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { memberAuthorizer } from '../../membership/member-permissions.ts';
import { allKinds } from '../../resources/registry.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { listenAddress } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';
import { openIdOf, permissionsOf, tokenLookups } from './access.ts';
import { servingCertificate } from './certificates.ts';
import { maybeConsoleGate } from './console.ts';

export type ApiComponents = Pick<ClusterCore, 'cluster' | 'store' | 'nodeAddresses' | 'site'> & {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  readonly streamsFor: StreamsFor;
  readonly isUnreachable: (nodeName: string) => boolean;
  readonly leads: () => boolean;
  readonly usage: ClusterUsage;
  readonly internals: NodeInternals;
  readonly journal: Journal;
  readonly health: readonly HealthCheck[];
  readonly audit: AuditLog | undefined;
};

export type NodeApi = {
  /** For callers in this process: writes are audited, but not authorized. */
  readonly verbs: ApiVerbs;
  readonly kinds: LiveKinds;
  readonly server: ApiServer;
  /** The client of the cluster's own controllers. */
  readonly client: LocalClient;
  /** Signs service account tokens with the cluster's key. */
  readonly tokens: TokenIssuer;
  /** Authorizes requests. */
  readonly authorizer: Authorizer;
  readonly aggregator: Aggregator;
  readonly customMetrics: CustomMetrics;
  /** The port on which the kubelet API listens; 0 if it is off. */
  readonly kubeletPort: number;
  /** Stops the client and the listeners. */
  close(): Promise<void>;
  /** Uses a fresh serving certificate for new connections. */
  renewCertificate(): Promise<void>;
};

/** The API without its listeners: all that callers in this process need. */
export type LocalApi = Awaited<ReturnType<typeof openLocalApi>>;

/** Creates the API server over `local` and starts listening. */
export async function startApi(
  components: ApiComponents & { readonly diagnostics: DiagnosticRoutes },
  local: LocalApi,
  config: NodeConfig,
): Promise<NodeApi> {
  const { cluster, store, clock, log, nodeAddresses } = components;
  const { keys, tokens, permissions, verbs, ownVerbs, client } = local;
  const { authenticator, gate } = await openAuthentication({ ...components, keys, tokens }, config);
  const authorityPems = [cluster.caCertificatePem];
  const apiName = `kubernetes.default.svc.${config.clusterDomain}`;
  const issueTls = async () => ({
    ...(await servingCertificate(cluster, [
      ...nodeAddresses,
      apiName,
      ...certificateNames(store, config),
    ])),
    authorityPems,
  });
  const builtIn = [...allKinds, ...usageKinds(components)];
  const outlines = new OutlineReader(store, clock);
  await outlines.pending;
  const kinds = new LiveKinds({ store, builtIn, outlines, logger: log });
  const authority = { certificatePem: cluster.caCertificatePem, keyPem: cluster.caKeyPem };
  const aggregator = new Aggregator({ ...components, kinds: allKinds, authority, logger: log });
  const common = { ...components, verbs, authenticator, authorizer: permissions.authorizer };
  const served = { ...common, kinds, aggregator, builtInMetrics: new BuiltInMetrics(components) };
  const listening = { host: listenAddress(config, nodeAddresses), tls: await issueTls() };
  const server = createApiServer(
    { ...served, console: gate, issuer: tokens.issuer, logger: log.child({ part: 'api' }) },
    {
      ...listening,
      port: config.apiPort,
      skeinVersion: VERSION,
      seats: config.maxRequestsInflight,
    },
  );
  await server.listen();
  const kubelet = await maybeServeKubeletApi(common, listening, config);
  return {
    verbs: ownVerbs,
    kinds,
    server,
    client,
    tokens,
    authorizer: permissions.authorizer,
    aggregator,
    customMetrics: createMetricsClient(served),
    kubeletPort: kubelet?.address.port ?? 0,
    async renewCertificate() {
      const tls = await issueTls();
      for (const listener of [server, kubelet]) listener?.renew(tls);
    },
    async close() {
      client.stop();
      await Promise.all([server.close(), kubelet?.close()]);
      aggregator.close();
    },
  };
}

/** Creates the verbs and the client, with the token issuer and the permissions behind them. */
export async function openLocalApi(components: ApiComponents, config: NodeConfig) {
  const { cluster, store, clock, random, log, metrics, isUnreachable } = components;
  const { nodeAddresses, site, audit } = components;
  const keys = replicatedTokenKeys(store, cluster.tokenKeyPem);
  const tokens = createServiceAccountTokens(
    { clock, live: createLiveObjects(store, clock) },
    { keys },
  );
  const permissions = await permissionsOf(components, config);
  const verbs = createVerbs(
    {
      store,
      kinds: allKinds,
      clock,
      random,
      logger: log,
      metrics,
      tokens,
      permissions,
      isUnreachable,
      journal: components.journal,
    },
    {
      serviceCidrs: cidrsOf(cluster).serviceCidrs,
      clusterAddresses: clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster),
      evictionTolerationSeconds: config.defaultTolerationSeconds,
      mountServiceAccountTokens: true,
      enableAdmissionPlugins: config.enableAdmissionPlugins,
      disableAdmissionPlugins: config.disableAdmissionPlugins,
    },
  );
  const ownVerbs = audit === undefined ? verbs : auditedVerbs(verbs, audit);
  const client = createLocalClient(
    {
      verbs: ownVerbs,
      ...{ kinds: allKinds, store, clock, logger: log, random, metrics },
      authorizer: memberAuthorizer(store, permissions),
    },
    { user: 'system:skein', groups: ['system:skein', 'system:authenticated'] },
  );
  return { keys, tokens, permissions, verbs, ownVerbs, client };
}

/** The authenticator, and the console, whose sessions it accepts. */
async function openAuthentication(
  components: ApiComponents & { readonly keys: TokenKeys; readonly tokens: ServiceAccountTokens },
  config: NodeConfig,
) {
  const { cluster, store, clock, metrics, keys, tokens } = components;
  const openId = await openIdOf(config);
  const gate = maybeConsoleGate(
    { store, clock, keys, openId, authenticator: () => authenticator },
    config,
  );
  const lookups = [...(await tokenLookups(components, config)), ...(gate ? [gate.lookup] : [])];
  const authenticator: Authenticator = createAuthenticator(
    { clock, metrics, serviceAccounts: tokens, lookups },
    { authorityPems: [cluster.caCertificatePem], anonymous: config.anonymousAuth },
  );
  return { authenticator, gate };
}

/** Undefined if the port is turned off. */
async function maybeServeKubeletApi(
  components: ApiComponents & Pick<KubeletComponents, 'verbs' | 'authenticator' | 'authorizer'>,
  listening: Omit<ListenerOptions, 'port'>,
  { nodeName, kubeletPort: port }: NodeConfig,
): Promise<Listener | undefined> {
  if (port === 0) return undefined;
  const catalog = new KindCatalog(fixedKinds(allKinds));
  const logger = components.log.child({ part: 'kubelet' });
  return startKubeletServer({ ...components, nodeName, catalog, logger }, { ...listening, port });
}
