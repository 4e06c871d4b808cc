/** Gets an image by its id from one source, with the transfer that nodes use among themselves. */

import {
  architectureOf,
  packArchive,
  readSmall,
} from '../../../../agents/node/pods/images/archive.ts';
import {
  LOAD_DEADLINE_MS,
  type PeerImages,
  type PeerImagesDeps,
} from '../../../../agents/node/pods/images/peer-images.ts';
import {
  comparedImages,
  presentLayers,
} from '../../../../agents/node/pods/images/present-layers.ts';
import { Transfer } from '../../../../agents/node/pods/images/transfer.ts';
import type { BlobRequest, OpenBlob } from '../../../contracts/blobs.ts';
import { withDeadline } from '../../../lib/async.ts';
import { SkeinError } from '../../../lib/errors.ts';
import type { Receipt, WantedImage } from '../cluster/artifacts/ports.ts';

export type ImageReceiverDeps = Pick<
  PeerImagesDeps,
  'store' | 'disk' | 'clock' | 'random' | 'log'
> & {
  readonly peerImages: Pick<PeerImages, 'carried' | 'own'>;
  /** The disk space that has to stay free, or pods would be evicted. */
  readonly reservedBytes: (capacityBytes: number) => number;
};

const MIB = 1024 * 1024;
/** Loading needs room for two copies besides the blobs: Docker's unpacked copy, and the image. */
const LOAD_COPIES = 2;

export class ImageReceiver {
  readonly #deps: ImageReceiverDeps;
  /**
   * The blobs of images that are already loaded. They are removed only when no image is arriving,
   * because an arriving image may share them.
   */
  readonly #spent: string[] = [];
  #arriving = 0;

  constructor(deps: ImageReceiverDeps) {
    this.#deps = deps;
  }

  /** As `ImagePorts.receive`. */
  async receive(image: WantedImage, receipt: Receipt): Promise<void> {
    const {
      store,
      clock,
      peerImages: { carried },
    } = this.#deps;
    const { id, tag } = image;
    const over = new AbortController();
    const signal = AbortSignal.any([receipt.signal, over.signal]);
    this.#arriving++;
    try {
      const layers = await this.#transfer(image, { ...receipt, signal });
      await this.#checkFreeSpace(layers, 0, signal);
      const archive = packArchive({ id, names: [tag], layers }, carried);
      const deadline = { deadlineMs: LOAD_DEADLINE_MS, clock, what: 'loading it', signal };
      await withDeadline((inner) => store.load(archive, inner), deadline);
      this.#spent.push(id, ...layers);
    } finally {
      over.abort();
      if (--this.#arriving === 0)
        for (const digest of this.#spent.splice(0)) await carried.remove(digest);
    }
  }

  /** Returns the image's layers. */
  async #transfer(image: WantedImage, receipt: Receipt): Promise<readonly string[]> {
    const {
      store,
      peerImages: { carried: blobs },
    } = this.#deps;
    const { signal } = receipt;
    let layers: readonly string[] = [];
    const present = async (all: readonly string[]) => {
      checkArchitecture(await readSmall(blobs, image.id), image);
      layers = all;
      return presentLayers({ store, blobs }, all, signal);
    };
    await new Transfer(
      {
        ...this.#deps,
        blobs,
        blobsOf: () => ({ open: (request) => this.#open(request, layers, receipt) }),
        findNodes: async () => [],
        onCorrupt: () => {
          throw new SkeinError(
            'data-damaged',
            'a layer does not match its digest; if that repeats, remove the image at the hub, and load it again',
          );
        },
      },
      {
        id: image.id,
        nodes: ['the source'],
        sizeBytes: 0,
        onProgress: () => {},
        present,
        isSinglePass: true,
      },
      signal,
    ).run();
    return layers;
  }

  async #open(
    request: BlobRequest,
    layers: readonly string[],
    { source, signal, tell }: Receipt,
  ): Promise<OpenBlob> {
    const number = layers.indexOf(request.digest) + 1;
    const local = number > 0 ? await this.#openLocal(request, signal) : undefined;
    const { sizeBytes, chunks } = local ?? (await source.open(request, signal));
    await this.#checkFreeSpace(layers, (1 + LOAD_COPIES) * sizeBytes - request.offset, signal);
    async function* counted(): AsyncGenerator<Uint8Array> {
      let bytes = request.offset;
      for await (const chunk of chunks) {
        yield chunk;
        bytes += chunk.byteLength;
        tell(
          `layer ${number} of ${layers.length}, ${Math.floor(bytes / MIB)} of ${Math.ceil(sizeBytes / MIB)} MiB`,
        );
      }
    }
    return { sizeBytes, chunks: number > 0 ? counted() : chunks };
  }

  /**
   * Opens a layer from a local image that has it. Docker has to load a layer again if a layer below
   * it has changed, but it need not be downloaded again.
   */
  async #openLocal(request: BlobRequest, signal: AbortSignal): Promise<OpenBlob | undefined> {
    const { store, peerImages } = this.#deps;
    const holder = (await comparedImages(store, signal)).find(({ layers }) =>
      layers.includes(request.digest),
    );
    // If that fails, as without the room to unpack the local image, the caller uses the source.
    return (
      holder &&
      peerImages.own.open({ ...request, image: holder.configId }, signal).catch(() => undefined)
    );
  }

  /** Rejects with store-full unless there is room to load the arrived layers, plus `moreBytes`. */
  async #checkFreeSpace(
    layers: readonly string[],
    moreBytes: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { disk, peerImages, reservedBytes } = this.#deps;
    const { availableBytes, capacityBytes } = await disk(signal);
    let neededBytes = moreBytes;
    for (const layer of new Set(layers))
      neededBytes += LOAD_COPIES * ((await peerImages.carried.sizeOf(layer)) ?? 0);
    if (availableBytes - reservedBytes(capacityBytes) >= neededBytes) return;
    const text = `it needs at least ${Math.ceil(neededBytes / MIB)} MiB above the eviction threshold of the leader's disk; free some space there`;
    throw new SkeinError('store-full', text);
  }
}

function checkArchitecture(config: Uint8Array, { architectures = [] }: WantedImage): void {
  const architecture = architectureOf(config);
  if (!architecture || architectures.length === 0 || architectures.includes(architecture)) return;
  const text = `it is built for ${architecture}, and the nodes are ${architectures.join(' and ')}; load one for them at the hub too, and apply again`;
  throw new SkeinError('config-invalid', text);
}
