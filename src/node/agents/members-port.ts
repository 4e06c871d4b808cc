/** The port through which node agents see the member records and the mesh. */

import type { Members } from '../../../agents/node/common/members.ts';
import type { Client } from '../../client/types.ts';
import { dataPaths } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import { followApiNames, readApiNames } from '../../membership/api-names.ts';
import { clusterAddressesOf } from '../../membership/cluster-addresses.ts';
import {
  followMembers,
  memberOfNode,
  memberOfPeer,
  readMembers,
} from '../../membership/members.ts';
import { followOutOfReach } from '../../membership/out-of-reach.ts';
import { splitHostPort } from '../../settings/setting-readers.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';

export type MembersComponents = {
  readonly core: Pick<
    ClusterCore,
    'store' | 'mesh' | 'consensus' | 'cluster' | 'nodeAddresses' | 'site'
  >;
  readonly client: Pick<Client, 'informer'>;
  readonly clock: Clock;
};

/** Create one for each node. */
export function membersPort(
  { core, client, clock }: MembersComponents,
  config: NodeConfig,
): Members {
  const { store, mesh, cluster, nodeAddresses, site } = core;
  const addresses = clusterAddressesOf(store, { ...config, nodeAddresses, site }, cluster);
  // The mesh takes one handler for a method, and each start of an agent brings a new one.
  const handlers = new Map<string, Parameters<Members['serve']>[1]>();
  return {
    get(nodeName) {
      const member = memberOfNode(store, nodeName);
      return member && { peer: member.peer, apiPort: splitHostPort(member.api).port };
    },
    count: () => readMembers(store).length,
    isMetered(nodeName) {
      if (nodeName === config.nodeName) return config.link === 'metered';
      return mesh
        .peers()
        .some(({ peer, metered }) => metered && memberOfPeer(store, peer)?.node === nodeName);
    },
    addresses,
    follow: (changed) => followMembers(store, () => changed()),
    followOutOfReach: (changed, { withAddresses = false } = {}) =>
      followOutOfReach(
        { client, store, mesh, clock, ...(withAddresses && { clusterAddresses: addresses }) },
        config.nodeName,
        changed,
      ),
    followApiAddress: (changed) =>
      followApiNames(store, () => changed(readApiNames(store).endpoint)),
    hasLeader: () => core.consensus.status().leader !== undefined,
    serve(method, handler) {
      if (!handlers.has(method)) {
        mesh.serve(method, async (_, from, signal) =>
          handlers.get(method)?.(memberOfPeer(store, from)?.node ?? '', signal),
        );
      }
      handlers.set(method, handler);
    },
    async request(nodeName, method, options) {
      const peer = memberOfNode(store, nodeName)?.peer;
      if (peer === undefined) throw new SkeinError('peer-unreachable', `${nodeName} is no member`);
      return mesh.request(peer, method, {}, options);
    },
    async identity() {
      const { loadIdentity } = await import('../../mesh/identity.ts');
      const { signText, verifyText } = await import('../../mesh/signatures.ts');
      const identity = await loadIdentity(dataPaths(config.dataDir).identity);
      return {
        secret: identity.bytes,
        sign: (text) => signText(identity, text),
        verify: verifyText,
      };
    },
  };
}
