/** Carries the orders and packages of upgrades over the mesh. The installer is loaded at its first use. */

import type { BlobSource } from '../../../contracts/blobs.ts';
import { type ControlRoutes, ControlUpload } from '../../../control/server.ts';
import { hasCode, messageOf, SkeinError } from '../../../lib/errors.ts';
import { peerOfNode, readMembers } from '../../../membership/members.ts';
import { WITNESS_ORDER_METHOD } from '../../../membership/witness-protocol.ts';
import { witnessOfName } from '../../../membership/witness-records.ts';
import { remoteBlobs, servePackages } from '../../../mesh/blob-stream.ts';
import type { CommonCore, NodeContext } from '../../../node/context.ts';
import type { StoreReader } from '../../../store/types.ts';
import type { Installer } from '../node/upgrades/installer.ts';
import type { InstallerOrder, Installers } from '../protocol/installer.ts';

type Context = NodeContext<Pick<CommonCore, 'mesh' | 'store'>>;

const ORDER_METHOD = 'installer.order';
const ORDER_DEADLINE_MS = 15_000;
const BUNDLES_PREFIX = '/skein.io/bundles/';

const loadMessages = () => import('../node/upgrades/messages.ts');

/** The installers of all nodes and witnesses, for the leader. */
export function installersOf({ core: { mesh, store } }: Pick<Context, 'core'>): Installers {
  return {
    async send(node, order, signal) {
      const { parseReport } = await loadMessages();
      const options = { deadlineMs: ORDER_DEADLINE_MS, signal };
      const witness = witnessOfName(store, node);
      if (witness !== undefined) {
        const sources = 'from' in order && {
          from: order.from.map((one) => peerOfNode(store, one)),
        };
        return parseReport(
          await mesh.request(witness.peer, WITNESS_ORDER_METHOD, { ...order, ...sources }, options),
        );
      }
      try {
        return parseReport(
          await mesh.request(peerOfNode(store, node), ORDER_METHOD, order, options),
        );
      } catch (cause) {
        if (!hasCode(cause, 'remote-failed')) throw cause;
        const text = `${node} takes no orders to upgrade: it is still starting, or its release is too old and must be upgraded with apt`;
        throw new SkeinError('version-unsupported', text, { cause });
      }
    },
  };
}

/** Lets replicas order this node and lets all nodes read its packages. Returns the route for uploads. */
export function serveInstaller(context: Context): ControlRoutes {
  const { mesh, store } = context.core;
  let loaded: Promise<Installer> | undefined;
  const installer = (): Promise<Installer> => (loaded ??= loadInstaller(context));
  context.stops.add('installer', async () => (await loaded)?.stop());
  mesh.serve(ORDER_METHOD, async (body, from, signal) => {
    if (!readMembers(store).some(({ peer }) => peer === from)) {
      throw new SkeinError('not-admitted', 'only a replica may order an upgrade');
    }
    try {
      const { parseOrder } = await loadMessages();
      return await (await installer()).obey(sparingBundles(parseOrder(body), store), signal);
    } catch (cause) {
      // The mesh would report remote-failed, which stands for a node without this method.
      if (cause instanceof SkeinError) throw cause;
      throw new SkeinError('command-failed', messageOf(cause), { cause });
    }
  });
  const own: BlobSource = { open: async (request) => (await installer()).packages.open(request) };
  servePackages(mesh, own, context.shared.clock);
  return {
    'POST /packages': new ControlUpload(async (file) => ({
      digest: await (await installer()).packages.add(file),
    })),
  };
}

/** The end of a hub's own Upgrade must not delete a package that its sites have yet to fetch. */
function sparingBundles(order: InstallerOrder, store: StoreReader): InstallerOrder {
  if (order.action !== 'release') return order;
  const listed = store.list(BUNDLES_PREFIX);
  const bundles = listed.kind === 'listed' ? listed.items : [];
  const isCarried = (digest: string) => bundles.some(({ bytes }) => bytes.includes(digest));
  return { ...order, digests: order.digests.filter((digest) => !isCarried(digest)) };
}

async function loadInstaller({
  core: { mesh, store },
  paths,
  shared,
}: Context): Promise<Installer> {
  const { Installer } = await import('../node/upgrades/installer.ts');
  const { checkConfigFile } = await import('../../../settings/find-config-file.ts');
  const { clock, random } = shared;
  const log = shared.log.child({ agent: 'installer' });
  const packagesOf = (node: string) =>
    remoteBlobs(mesh, peerOfNode(store, node), clock, 'packages');
  return new Installer({ clock, random, log, packagesOf, checkConfigFile }, paths.root);
}
