/** The API without its listeners: all that callers in this process need. */

import { auditedVerbs } from '../../api/audit/audited-verbs.ts';
import { createLiveObjects } from '../../api/auth/live-objects.ts';
import { createServiceAccountTokens } from '../../api/auth/service-account-tokens.ts';
import { replicatedTokenKeys } from '../../api/auth/token-keys.ts';
import { LiveKinds } from '../../api/custom/live-kinds.ts';
import { OutlineReader } from '../../api/custom/outline.ts';
import { usageKinds } from '../../api/usage/kinds.ts';
import { createVerbs } from '../../api/verbs/index.ts';
import { LostPods } from '../../api/verbs/write-need.ts';
import { createLocalClient } from '../../client/local-client.ts';
import type { Journal } from '../../contracts/journal.ts';
import type { ReplicaFeatures } from '../../extension/load.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { admissionPermissions, memberAuthorizer } from '../../membership/member-permissions.ts';
import { memberOfNode } from '../../membership/members.ts';
import { whyNoPodRanges } from '../../membership/pod-ranges.ts';
import { workerOfNode } from '../../membership/worker-records.ts';
import { allKinds } from '../../resources/registry.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import type { NodeContext } from '../context.ts';
import { admissionOf, permissionsOf } from './access.ts';
import { FollowedFiles } from './access-files.ts';
import { auditLogOf } from './audit.ts';
import { serveUsage } from './cluster-usage.ts';
import { maybeCompanyCertificate } from './company-certificate.ts';
import { watchOldReplicas } from './old-replicas.ts';

/** `ownVerbs` and `client` are for callers in this process, and audit their writes. */
export type LocalApi = Awaited<ReturnType<typeof openLocalApi>>;

/** Creates the verbs and the client, with the token issuer and the permissions behind them. */
export async function openLocalApi(
  { core, config, shared, stops, runtime }: NodeContext,
  journal: Journal,
  features: Pick<ReplicaFeatures, 'admission' | 'roles'>,
) {
  const { cluster, keyring, mesh, store, nodeAddresses, site } = core;
  const { clock, random, log, metrics } = shared;
  const followed = new FollowedFiles();
  stops.add('access files', async () => followed.stop());
  const audit = await auditLogOf({ ...shared, followed }, config);
  // Closed after the API, so that its last requests are audited as well.
  if (audit !== undefined) stops.add('audit log', () => audit.close());
  const usage = serveUsage({ ...core, clock, runtime }, config);
  const isUnreachable = (nodeName: string) =>
    mesh
      .peers()
      .some(({ peer, connected }) => !connected && peer === memberOfNode(store, nodeName)?.peer);
  const companyCertificate = await maybeCompanyCertificate({ clock, log, store }, config);
  stops.add('company certificate', async () => companyCertificate?.stop());
  const components = {
    clock,
    random,
    log,
    metrics,
    cluster,
    keyring,
    store,
    nodeAddresses,
    site,
    audit,
    usage,
    journal,
    isUnreachable,
    followed,
    companyCertificate,
  };
  const keys = replicatedTokenKeys(store, () => keyring.trusted);
  const hasOldReplica = watchOldReplicas({ consensus: core.consensus, log }, config);
  const tokens = createServiceAccountTokens(
    { clock, live: createLiveObjects(store, clock) },
    { keys, issuers: config.serviceAccountIssuer, hasOldReplica },
  );
  const permissions = await permissionsOf(components, config);
  const authorizer = memberAuthorizer(store, permissions, features.roles);
  const lostPods = new LostPods(store, () => core.quota.isNearlyFull());
  stops.add('lost pods', async () => lostPods.close());
  const verbs = createVerbs(
    {
      store,
      kinds: allKinds,
      clock,
      random,
      logger: log,
      metrics,
      tokens,
      permissions: admissionPermissions(permissions, authorizer),
      isUnreachable,
      journal,
      lostPods,
    },
    {
      serviceCidrs: cidrsOf(cluster).serviceCidrs,
      clusterAddresses: clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster),
      whyNoPodRanges: () => whyNoPodRanges(core.consensus),
      featureLevel: () => core.consensus.levels().level,
      admission: features.admission,
      clusterId: cluster.clusterId,
      isUntrusted: (node) => {
        const worker = workerOfNode(store, node);
        return worker !== undefined && !worker.trusted;
      },
      evictionTolerationSeconds: config.defaultTolerationSeconds,
      mountServiceAccountTokens: true,
      ...(await admissionOf(components, config)),
      enableAdmissionPlugins: config.enableAdmissionPlugins,
      disableAdmissionPlugins: config.disableAdmissionPlugins,
    },
  );
  const ownVerbs = audit === undefined ? verbs : auditedVerbs(verbs, audit);
  const client = createLocalClient(
    {
      verbs: ownVerbs,
      kinds: allKinds,
      store,
      clock,
      logger: log,
      random,
      metrics,
      authorizer,
    },
    { user: 'system:skein', groups: ['system:skein', 'system:authenticated'] },
  );
  stops.add('client', async () => client.stop());
  const builtIn = [...allKinds, ...usageKinds(components)];
  const outlines = new OutlineReader(store, clock);
  await outlines.pending;
  const kinds = new LiveKinds({ store, builtIn, outlines, logger: log });
  return {
    components,
    keys,
    tokens,
    permissions,
    verbs,
    ownVerbs,
    kinds,
    client,
    usage,
    memberAuthorizer: authorizer,
  };
}
