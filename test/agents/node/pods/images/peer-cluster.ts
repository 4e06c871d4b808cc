/** Nodes whose image stores are in memory, and whose links break and lie as told. */

import type { Test } from 'tap';
import {
  type ImagePeers,
  type Offer,
  PeerImages,
} from '../../../../../agents/node/pods/images/peer-images.ts';
import type { BlobRequest, BlobSource } from '../../../../../src/contracts/blobs.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { testdir } from '../../../../support/testdir.ts';
import { MemoryImages } from '../memory-images.ts';

export type Node = {
  readonly store: MemoryImages;
  readonly images: PeerImages;
  readonly directory: string;
  /** The reads that it served. */
  readonly served: BlobRequest[];
  /** Breaks every transfer after as many bytes. */
  cutAfterBytes: number;
  /** Is away from the first cut on. */
  leavesAtCut?: boolean;
  isAway: boolean;
  /** Sends other bytes than it should. */
  isFalse: boolean;
  /** Its offers name no architecture, as those of release 0.4.0. */
  isOld?: boolean;
  /** Its wall clock stands there. Default: it is right. */
  wallMs?: number;
};

export class Cluster {
  readonly #nodes = new Map<string, Node>();
  readonly #directory: string;
  readonly #stopping = new AbortController();

  constructor(t: Test) {
    this.#directory = testdir(t, {});
    t.teardown(() => this.#stopping.abort());
    const alive = setInterval(() => {}, 1_000);
    t.teardown(() => clearInterval(alive));
  }

  add(name: string, directory = `${this.#directory}/${name}`): Node {
    const store = this.#nodes.get(name)?.store ?? new MemoryImages();
    const images = new PeerImages(
      {
        store,
        nodes: this.#seenFrom(name),
        disk: async () => ({ capacityBytes: 1e12, availableBytes: 1e12 }),
        clock: { ...systemClock, nowMs: () => this.#nodes.get(name)?.wallMs ?? Date.now() },
        random: seededRandom(1),
        log: silentLogger,
        stopping: this.#stopping.signal,
      },
      directory,
    );
    const faults = { cutAfterBytes: Number.POSITIVE_INFINITY, isAway: false, isFalse: false };
    const node = { store, images, directory, served: [], ...faults };
    this.#nodes.set(name, node);
    return node;
  }

  #seenFrom(self: string): ImagePeers {
    return {
      ask: async (name, signal) => {
        const offers: Offer[] = [];
        for (const [node, { images, isAway, isOld }] of this.#nodes) {
          const offer = node === self || isAway ? undefined : await images.offer(name, signal);
          if (offer !== undefined)
            offers.push({ ...offer, node, ...(isOld && { architecture: undefined }) });
        }
        return offers;
      },
      blobsOf: (node) => ({ open: (request, signal) => this.#open(node, request, signal) }),
    };
  }

  async #open(name: string, request: BlobRequest, signal: AbortSignal) {
    const node = this.#nodes.get(name);
    if (node === undefined || node.isAway) throw broken(`${name} is out of reach`);
    node.served.push(request);
    const { sizeBytes, chunks } = await (node.images.own as BlobSource).open(request, signal);
    const damaged = async function* () {
      let bytes = 0;
      for await (const chunk of chunks) {
        if (node.isAway) throw broken('the link is cut');
        const left = node.cutAfterBytes - bytes;
        yield node.isFalse ? Buffer.alloc(Math.min(left, chunk.length)) : chunk.subarray(0, left);
        bytes += chunk.length;
        if (bytes <= node.cutAfterBytes) continue;
        if (node.leavesAtCut) node.isAway = true;
        throw broken('the link is cut');
      }
    };
    return { sizeBytes, chunks: damaged() };
  }
}

const broken = (text: string) => new SkeinError('peer-unreachable', text, { retryable: true });
