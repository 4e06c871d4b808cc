/** Connects the carrying of images and packages with this node's stores and the mesh. */

import { levelIn, readThreshold } from '../../../../agents/node/pods/eviction/thresholds.ts';
import { taggedName } from '../../../../agents/node/pods/images/names.ts';
import type { Ordering } from '../../../actors/orders/sender.ts';
import type { NodeBasics, NodeImages } from '../../../extension/host.ts';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { peerOfNode, readMembers } from '../../../membership/members.ts';
import { remoteBlobs, serveSiteBlobs } from '../../../mesh/blob-stream.ts';
import { installersOf, PackageStore, Refusal } from '../../maintenance/index.ts';
import type {
  ArtifactPorts,
  ImagePorts,
  PackagePorts,
  Receipt,
} from '../cluster/artifacts/ports.ts';
import { HUB } from '../cluster/common/context.ts';
import { ImageReceiver } from './image-receiver.ts';

type Context = NodeBasics;

const DOCKER_DEADLINE_MS = 60_000;

/** Builds the ports, for a hub or a site. */
export function artifactPorts(node: Context, images: NodeImages, leader: Ordering): ArtifactPorts {
  const { clock } = node.shared;
  return {
    nodeName: node.config.nodeName,
    replicas: () => readMembers(node.core.store).map((member) => member.node),
    images: imagePorts(node, images),
    packages: packagePorts(node, leader),
    serveBlobs: (channels, sourceFor) => serveSiteBlobs(channels, sourceFor, clock),
    blobsOfHub: (channels) => remoteBlobs(channels, HUB, clock, 'site'),
  };
}

function imagePorts({ core, config, shared }: Context, images: NodeImages): ImagePorts {
  const { imageStore: store, nodes: peerImages, disk } = images;
  const { clock } = shared;
  const levels = [...config.evictionHard, ...config.evictionSoft]
    .map(readThreshold)
    .flatMap(({ signal, level }) => (signal.endsWith('fs.available') ? level : []));
  const reservedBytes = (capacity: number) =>
    Math.max(0, ...levels.map((level) => levelIn(level, capacity)));
  const receiver = new ImageReceiver({ ...shared, store, disk, peerImages, reservedBytes });
  const own = peerImages.unlimitedServer();
  const peerOf = (node: string) =>
    node === config.nodeName ? undefined : peerOfNode(core.store, node);
  const inTime = <T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>) =>
    withDeadline(work, { deadlineMs: DOCKER_DEADLINE_MS, clock, what: 'a call of Docker', signal });
  return {
    async list() {
      const nodes = await images.list();
      const here = nodes.find(({ node }) => node === config.nodeName);
      if (here && 'error' in here) throw new SkeinError('runtime-failed', here.error);
      return nodes;
    },
    async digestsOf(id, signal) {
      const image = await inTime(signal, (inner) => store.find(id, inner));
      return image?.configId === id ? [id, ...image.layers] : undefined;
    },
    blobsOf(node) {
      const peer = peerOf(node);
      return peer === undefined ? own : remoteBlobs(core.mesh, peer, clock);
    },
    receive: (image, receipt) => receiver.receive(image, receipt),
    tag: (id, name, signal) =>
      inTime(signal, async (inner) => {
        await store.rename((await store.find(id, inner))?.id ?? id, [taggedName(name)], inner);
        await images.announce([name], inner);
      }),
    spread: (...order) => images.spread(...order),
    remove: async (name, node) => void (await images.removeAt(peerOf(node), name)),
  };
}

function packagePorts(
  { core, config, paths, shared: { clock } }: Context,
  leader: Ordering,
): PackagePorts {
  const directory = `${paths.root}/packages`;
  const packagesOf = (node: string) =>
    remoteBlobs(core.mesh, peerOfNode(core.store, node), clock, 'packages');
  const own = new PackageStore({ clock, packagesOf }, directory);
  return {
    installers: installersOf(core.store, leader),
    blobsOf: (node) => (node === config.nodeName ? own : packagesOf(node)),
    receive: (digest, receipt) => receivePackage({ clock, directory }, digest, receipt),
  };
}

/**
 * Downloads a package from the hub. PackageStore wraps every failure in a Refusal. This unwraps it,
 * because the caller has to tell a broken connection from other failures.
 */
async function receivePackage(
  { clock, directory }: { readonly clock: Clock; readonly directory: string },
  digest: string,
  receipt: Receipt,
): Promise<void> {
  let reads = 0;
  // After a digest mismatch the store would start the download again. If the connection then broke,
  // that error would hide the damage. So report the damage at the second read.
  const packagesOf = () => {
    if (++reads > 1) throw damagedPackage();
    return receipt.source;
  };
  const store = new PackageStore({ clock, packagesOf }, directory);
  try {
    await store.get(digest, { from: ['the hub'] }, receipt);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    if (error.reason === 'DigestMismatch') throw damagedPackage();
    throw error.cause ?? error;
  }
}

function damagedPackage(): SkeinError {
  const remedy = `if that repeats, run "skein fleet upgrade" with it again on the hub's leader`;
  return new SkeinError('data-damaged', `it does not match its digest; ${remedy}`);
}
