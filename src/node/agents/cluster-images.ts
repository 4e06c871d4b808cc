/**
 * Images of all nodes: lists the images of other nodes, reads their blobs, and serves this node's.
 * There is no replicated list: each node is asked when it is needed, so the answer is current.
 */

import * as v from 'valibot';
import { decompressed } from '../../../agents/node/common/decompressed.ts';
import type { LoadedImages } from '../../../agents/node/image-folder/ports.ts';
import type { DiskUse } from '../../../agents/node/pods/images/gc-policy.ts';
import { plainName } from '../../../agents/node/pods/images/names.ts';
import type { ImagePeers, Offer } from '../../../agents/node/pods/images/peer-images.ts';
import { PeerImages } from '../../../agents/node/pods/images/peer-images.ts';
import type { Built } from '../../../agents/node/pods/images/platforms.ts';
import { type Removal, removeImage } from '../../../agents/node/pods/images/removal.ts';
import type { ImageStore, StoredImage } from '../../../agents/node/pods/images/store.ts';
import { imageDisk } from '../../../agents/node/pods/images/store.ts';
import {
  type LoadedImage,
  type Taken,
  type TakeOrder,
  takeImage,
} from '../../../agents/node/pods/images/take.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { MemberRecord } from '../../data-directory/data-dir.ts';
import type { ImagesOfNode, NodeImages } from '../../extension/host.ts';
import { ARCHITECTURE } from '../../lib/architecture.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { memberOfNode, readAllNodes } from '../../membership/members.ts';
import { serveBlobs } from '../../mesh/blob-stream.ts';
import type { CommonCore, NodeContext, Shared } from '../context.ts';
import {
  FIND_IMAGE,
  IMAGES_SHOWN_MAX,
  LIST_IMAGES,
  REMOVE_IMAGE,
  TAKE_IMAGE,
} from './image-messages.ts';
import { imagesOfReplicas } from './image-sources.ts';

/**
 * An image in a node's list. Its `id` is the config id, which is the same on all nodes, whatever
 * their image store.
 */
type ListedImage = Omit<StoredImage, 'configId'> & Built & { readonly pinned?: boolean };

/** The result of a removal on one node; `error` is set if the result is unknown. */
export type RemovalOnNode =
  | { readonly node: string; readonly removal: Removal }
  | { readonly node: string; readonly error: string };

export type { Taken, TakeOrder };

/**
 * The names that pods use for the images of an archive, and for each name the images that the
 * archive contains.
 */
export type LoadedArchive = {
  readonly names: readonly string[];
  readonly images: Readonly<Record<string, readonly LoadedImage[]>>;
};

/**
 * Gossip topic on which new images are announced, so that pods waiting for such an image try again.
 */
const ARRIVED_TOPIC = 'skein/images/1';
const NAMES_TOLD_MAX = 100;

/** Starts sharing images with the other nodes. `sources` defaults to the connected replicas. */
export function startClusterImages(
  context: NodeContext<CommonCore>,
  sources?: ImagePeers,
): ClusterImages {
  const images = new ClusterImages(context, sources);
  context.stops.add('images', async () => images.stop());
  images.start();
  return images;
}

export class ClusterImages implements NodeImages {
  readonly imageStore: ImageStore;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  /** For the pod agent: images of other nodes. */
  readonly nodes: PeerImages;
  /** For the agent of the image folder. */
  readonly loaded: LoadedImages;
  /** The pending orders to copy an image: which node is copying which image. */
  readonly spreading = new Set<{ readonly node: string; readonly name: string }>();
  readonly #components: Pick<CommonCore, 'mesh' | 'inbox' | 'store'> & Shared;
  readonly #nodeName: string;
  readonly #stopping = new AbortController();
  /** Caches the architectures by image id, as of the last listing. */
  #architectures: ReadonlyMap<string, string | undefined> = new Map();
  #onArrived: (names: readonly string[]) => void = () => {};

  constructor(
    { core, config, paths, shared, runtime, imageStore }: NodeContext<CommonCore>,
    sources?: ImagePeers,
  ) {
    const { clock, random, log } = shared;
    this.#components = { ...shared, mesh: core.mesh, inbox: core.inbox, store: core.store };
    this.#nodeName = config.nodeName;
    this.imageStore = imageStore;
    this.disk = (signal) => imageDisk(runtime, signal);
    this.nodes = new PeerImages(
      {
        store: this.imageStore,
        nodes: sources ?? imagesOfReplicas(this.#components, 'replica'),
        disk: this.disk,
        clock,
        random,
        log: log.child({ agent: 'images' }),
        stopping: this.#stopping.signal,
      },
      paths.images,
    );
    this.loaded = {
      load: (archive, signal) => this.load(archive, signal),
      idOf: async (name, signal) => (await this.imageStore.find(name, signal))?.configId,
      pin: (name, id) => this.nodes.pins.add(name, id),
      freeBytes: async (signal) => (await imageDisk(runtime, signal)).availableBytes,
    };
  }

  /** Starts serving other nodes. */
  start(): void {
    const { mesh, inbox, clock } = this.#components;
    inbox.serve(FIND_IMAGE, async ({ name }, _from, signal) => {
      return (await this.nodes.offerToPeer(name, signal)) ?? null;
    });
    inbox.serve(LIST_IMAGES, (_body, _from, signal) => this.#own(signal));
    inbox.serve(REMOVE_IMAGE, ({ name }, _from, signal) => this.#remove(name, signal));
    inbox.serve(TAKE_IMAGE, (order, _from, signal) =>
      takeImage({ store: this.imageStore, peers: this.nodes }, order, signal),
    );
    serveBlobs(mesh, this.nodes.own, clock);
    void this.nodes.run();
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Returns every node with its images, sorted by name. */
  list(): Promise<readonly ImagesOfNode[]> {
    const { mesh } = this.#components;
    return this.#onEveryNode(async (peer) => {
      const images =
        peer === undefined
          ? await this.#own(AbortSignal.timeout(LIST_IMAGES.deadlineMs))
          : await askPeer(mesh, LIST_IMAGES, { peer });
      return { images };
    });
  }

  /** The offers of this replica and of the others that answer in time. Never rejects. */
  async offersOf(name: string, signal: AbortSignal): Promise<readonly Offer[]> {
    const [own, others] = await Promise.all([
      this.nodes.offerToPeer(name, signal).catch(() => undefined),
      imagesOfReplicas(this.#components, 'replica').ask(name, signal),
    ]);
    return own ? [{ ...own, node: this.#nodeName }, ...others] : others;
  }

  /** Unpins and removes an image, by name or id, on every node that answers. */
  remove(name: string): Promise<readonly RemovalOnNode[]> {
    return this.#onEveryNode(async (peer) => ({ removal: await this.removeAt(peer, name) }));
  }

  /** As `remove`, on one node. An undefined `peer` means this node. */
  async removeAt(peer: MemberRecord['peer'] | undefined, name: string): Promise<Removal> {
    return peer === undefined
      ? this.#remove(name, AbortSignal.timeout(REMOVE_IMAGE.deadlineMs))
      : askPeer(this.#components.mesh, REMOVE_IMAGE, { peer, body: { name } });
  }

  /**
   * Loads a docker-archive (`docker save`) on this node, pins its images, and returns the names that
   * pods use for them.
   */
  async load(
    archive: AsyncIterable<Uint8Array>,
    signal = this.#stopping.signal,
  ): Promise<readonly string[]> {
    return plainNames(await this.#load(archive, signal));
  }

  /** As `load`, but also returns the image ids that `order` needs to copy exactly these images. */
  async loadArchive(archive: AsyncIterable<Uint8Array>): Promise<LoadedArchive> {
    const { signal } = this.#stopping;
    const tags = await this.#load(archive, signal);
    const images = new Map<string, LoadedImage[]>(plainNames(tags).map((name) => [name, []]));
    for (const tag of tags) {
      const { configId: id, architecture } = (await this.imageStore.find(tag, signal)) ?? {};
      if (id) images.get(plainName(tag))?.push({ id, ...(architecture && { architecture }) });
    }
    return { names: [...images.keys()], images: Object.fromEntries(images) };
  }

  /** Loads the archive, and returns the names that its images have on this node. */
  async #load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]> {
    const { withPlatformTags } = await import(
      '../../../agents/node/pods/images/platform-archive.ts'
    );
    const hasOwn = async (name: string) =>
      (await this.imageStore.find(name, signal))?.architecture === ARCHITECTURE;
    // Docker reads bzip2 and xz itself, but zstd only in newer versions.
    const names = await this.imageStore.load(
      withPlatformTags(decompressed(archive), hasOwn),
      signal,
    );
    if (names.length === 0) {
      throw new SkeinError('config-invalid', 'the archive holds no image; docker save makes one');
    }
    await this.announce(names, signal);
    return names;
  }

  /** Pins images that were loaded here, and tells all nodes. */
  async announce(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { mesh } = this.#components;
    await this.nodes.loaded(names, signal);
    const told = plainNames(names);
    mesh.publish(ARRIVED_TOPIC, Buffer.from(JSON.stringify(told.slice(0, NAMES_TOLD_MAX))));
    this.#onArrived(told);
  }

  /**
   * Calls `listener` with the names of images that were loaded on any node; announcements may be
   * lost.
   */
  whenArrived(listener: (names: readonly string[]) => void): void {
    this.#onArrived = listener;
    this.#components.mesh.subscribe(ARRIVED_TOPIC, (told) => {
      const names: unknown = JSON.parse(Buffer.from(told).toString('utf8'));
      if (!Array.isArray(names)) return;
      listener(names.map(String));
      void this.#adoptPins(names.map(String));
    });
  }

  /**
   * Makes `node` copy an image from another node. It takes only an image that it can run, unless
   * `anyArchitecture` is set. Rejects with the reason of a failure.
   */
  async spread(name: string, node: string, anyArchitecture = false): Promise<void> {
    await this.order(node, { name, anyArchitecture });
  }

  /** As `spread`, with all the options of a TakeOrder. */
  async order(node: string, take: TakeOrder): Promise<Taken> {
    const { mesh, store } = this.#components;
    const member = memberOfNode(store, node);
    if (member === undefined) throw new SkeinError('config-invalid', `there is no node "${node}"`);
    const order = { node, name: take.name };
    this.spreading.add(order);
    return askPeer(mesh, TAKE_IMAGE, { peer: member.peer, body: take }).finally(() =>
      this.spreading.delete(order),
    );
  }

  #remove(name: string, signal: AbortSignal): Promise<Removal> {
    return removeImage({ store: this.imageStore, pins: this.nodes.pins }, name, signal);
  }

  async #adoptPins(names: readonly string[]): Promise<void> {
    try {
      for (const name of names) await this.nodes.adoptPin(name, this.#stopping.signal);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      this.#components.log.warn({ error: messageOf(error) }, 'pinning a loaded image failed');
    }
  }

  async #own(signal: AbortSignal): Promise<readonly ListedImage[]> {
    const all = await this.imageStore.list(signal);
    const isPinned = await this.nodes.pins.read();
    const listed: ListedImage[] = [];
    const known = new Map<string, string | undefined>();
    for (const image of all.slice(0, IMAGES_SHOWN_MAX)) {
      const { configId: id, tags, digests, sizeBytes } = image;
      const pinned = isPinned(image);
      // Reading the architecture costs a call to the runtime for each image, and Bundles need it only for
      // loaded (pinned) images.
      const architecture = pinned
        ? (this.#architectures.get(id) ??
          (await this.imageStore.find(image.id, signal))?.architecture)
        : undefined;
      known.set(id, architecture);
      listed.push({ id, tags, digests, sizeBytes, pinned, ...(architecture && { architecture }) });
    }
    this.#architectures = known;
    return listed;
  }

  /**
   * Runs `ask` for all nodes concurrently, and returns the results sorted by node name. For this
   * node `peer` is undefined.
   */
  #onEveryNode<T extends object>(
    ask: (peer: MemberRecord['peer'] | undefined) => Promise<T>,
  ): Promise<({ readonly node: string } & (T | { readonly error: string }))[]> {
    const members = [...readAllNodes(this.#components.store)];
    members.sort((a, b) => (a.node < b.node ? -1 : 1));
    return Promise.all(
      members.map(({ node, peer }) =>
        ask(node === this.#nodeName ? undefined : peer).then(
          (answer) => ({ node, ...answer }),
          (error: unknown) => ({ node, error: messageOf(error) }),
        ),
      ),
    );
  }
}

const plainNames = (names: readonly string[]): string[] => [...new Set(names.map(plainName))];

/** Returns the order in the body of a user's request. Throws config-invalid if it is malformed. */
export function takeOrderIn(body: unknown): TakeOrder {
  const order = v.safeParse(TAKE_IMAGE.body, body);
  if (order.success) return order.output;
  throw new SkeinError(
    'config-invalid',
    'expected the name of an image, and the ids of those that were loaded',
  );
}
