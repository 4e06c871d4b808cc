/** Wires src/diagnostics to this node. */

import type { Journal } from '../../contracts/journal.ts';
import {
  type Diagnostics,
  type DiagnosticsComponents,
  startDiagnostics,
  startJournal,
} from '../../diagnostics/index.ts';
import { readApiNames } from '../../membership/api-names.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import { memberOfNode, readAllNodes, readMembers } from '../../membership/members.ts';
import { isMetered } from '../../membership/metered.ts';
import { readRemovedVersions } from '../../membership/removed-versions.ts';
import { cidrsOf } from '../../settings/cluster-cidrs.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { NodeContext } from '../context.ts';
import { apiServers, type ServerSources } from './console.ts';

/** Starts before the verbs, which record evictions. */
export function startNodeJournal({ core, config, shared, stops }: NodeContext): Journal {
  const { mesh, inbox, consensus, store } = core;
  const members = () => readMembers(store);
  const { journal, stop } = startJournal(
    { ...shared, mesh, inbox, consensus, members },
    config.nodeName,
  );
  stops.add('journal', async () => stop());
  return journal;
}

/** Starts after the client and before the listeners, which mount its routes. */
export function startNodeDiagnostics(
  { core, config, paths, shared, stops, runtime }: NodeContext,
  {
    companyCertificate,
    ...sources
  }: Pick<ServerSources, 'companyCertificate'> &
    Pick<
      DiagnosticsComponents,
      | 'client'
      | 'streamsFor'
      | 'lastLines'
      | 'journal'
      | 'actors'
      | 'status'
      | 'podPaths'
      | 'why'
      | 'imageOffers'
    >,
): Diagnostics {
  const { mesh, inbox, consensus, store, cluster, nodeAddresses, site } = core;
  const { clock, random, log } = shared;
  const diagnostics = startDiagnostics(
    {
      ...sources,
      mesh,
      inbox,
      consensus,
      store,
      clock,
      random,
      log,
      members: () => readAllNodes(store),
      clusterAddresses: clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster),
      apiAddress: () => readApiNames(store).endpoint?.address,
      linkOf(node) {
        const api = memberOfNode(store, node)?.api;
        const apiPort = (api && splitHostPort(api).port) || config.apiPort;
        return { apiPort, isMetered: isMetered(core, config, node) };
      },
      inheritsRemovedVersions: () => readRemovedVersions(store) === 'inherited',
      servers: () => apiServers({ store, companyCertificate }, config.apiPort),
      runtime,
      network: { networkPolicy: config.networkPolicy, ...cidrsOf(cluster) },
      replacement: {
        standIns: config.standIns === 'on',
        defaultTolerationSeconds: config.defaultTolerationSeconds,
      },
    },
    { nodeName: config.nodeName, directory: paths.pods },
  );
  stops.add('diagnostics', async () => diagnostics.stop());
  return diagnostics;
}
