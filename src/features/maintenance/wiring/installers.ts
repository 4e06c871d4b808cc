/** Connects the leader with the installers of all nodes, and each installer with its own node. */

import type { Ordering } from '../../../actors/orders/sender.ts';
import type { BlobSource } from '../../../contracts/blobs.ts';
import { type ControlRoutes, ControlUpload } from '../../../control/server.ts';
import type { NodeBasics, NodeHost } from '../../../extension/host.ts';
import { hasCode, SkeinError } from '../../../lib/errors.ts';
import { peerOfNode } from '../../../membership/members.ts';
import { witnessOfName } from '../../../membership/witness-records.ts';
import { remoteBlobs, servePackages } from '../../../mesh/blob-stream.ts';
import { listNewest } from '../../../store/keys.ts';
import type { StoreReader } from '../../../store/types.ts';
import type { Installer } from '../node/upgrades/installer.ts';
import { INSTALLER_ORDER, type InstallerOrder, type Installers } from '../protocol/installer.ts';

const BUNDLES_PREFIX = '/skein.io/bundles/';

/** The installers of all nodes and witnesses, for the leader. */
export function installersOf(store: StoreReader, { orders, term }: Ordering): Installers {
  return {
    async send(node, order, signal) {
      const isWitness = witnessOfName(store, node) !== undefined;
      // A witness does not know the names of nodes.
      const sources = isWitness &&
        'from' in order && { from: order.from.map((one) => peerOfNode(store, one)) };
      const message = { ...order, ...sources };
      try {
        return await orders.send(INSTALLER_ORDER, { node, body: message }, { term, signal });
      } catch (cause) {
        if (isWitness || !hasCode(cause, 'remote-failed')) throw cause;
        const text = `${node} takes no orders to upgrade: it is still starting, or its release is too old and must be upgraded with apt`;
        throw new SkeinError('version-unsupported', text, { cause });
      }
    },
  };
}

/** Takes the leader's orders, and lets all nodes read the packages. Returns the route for uploads. */
export function serveInstaller(host: NodeBasics & Pick<NodeHost, 'orders'>): ControlRoutes {
  const { mesh, store } = host.core;
  let loaded: Promise<Installer> | undefined;
  const installer = (): Promise<Installer> => (loaded ??= loadInstaller(host));
  host.stops.add('installer', async () => (await loaded)?.stop());
  host.orders.serve(INSTALLER_ORDER, async (order, signal) =>
    (await installer()).obey(sparingBundles(order, store), signal),
  );
  const own: BlobSource = { open: async (request) => (await installer()).packages.open(request) };
  servePackages(mesh, own, host.shared.clock);
  return {
    'POST /packages': new ControlUpload(async (file) => ({
      digest: await (await installer()).packages.add(file),
    })),
  };
}

/**
 * Removes the packages that Bundles refer to from a `release` order. The end of a hub's own Upgrade
 * must not delete a package that its sites have yet to fetch.
 */
function sparingBundles(order: InstallerOrder, store: StoreReader): InstallerOrder {
  if (order.action !== 'release') return order;
  const bundles = listNewest(store, BUNDLES_PREFIX);
  const isCarried = (digest: string) => bundles.some(({ bytes }) => bytes.includes(digest));
  return { ...order, digests: order.digests.filter((digest) => !isCarried(digest)) };
}

async function loadInstaller({
  core: { mesh, store },
  paths,
  shared,
}: NodeBasics): Promise<Installer> {
  const { Installer } = await import('../node/upgrades/installer.ts');
  const { checkConfigFile } = await import('../../../settings/find-config-file.ts');
  const { clock, random } = shared;
  const log = shared.log.child({ agent: 'installer' });
  const packagesOf = (node: string) =>
    remoteBlobs(mesh, peerOfNode(store, node), clock, 'packages');
  return new Installer({ clock, random, log, packagesOf, checkConfigFile }, paths.root);
}
