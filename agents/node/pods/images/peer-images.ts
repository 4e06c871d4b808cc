/**
 * Images from peers: finds nodes that have an image, fetches its blobs and loads it into the
 * runtime. Also answers the peers' queries.
 */

import type { BlobSource } from '../../../../src/contracts/blobs.ts';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import { sleep, withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Random } from '../../../../src/lib/random.ts';
import { BlobStore } from '../../common/blob-store.ts';
import type { PullProgress } from '../ports.ts';
import { architectureOf, packArchive, readSmall } from './archive.ts';
import { BlobServer } from './blob-server.ts';
import type { DiskUse } from './gc-policy.ts';
import {
  CARRIED_TAG,
  digestOfTag,
  digestTag,
  plainName,
  platformTag,
  taggedName,
} from './names.ts';
import { ImagePins, type Pin } from './pins.ts';
import { type Built, canRun, describeForeign, isNative } from './platforms.ts';
import { presentLayers } from './present-layers.ts';
import { type ImageUser, isCopyOf, mayUse, SpareRecords } from './spare-records.ts';
import type { ImageContent, ImageStore } from './store.ts';
import { TagTimes } from './tag-times.ts';
import { Transfer } from './transfer.ts';

/** A peer's answer that it has an image. Release 0.4.0 does not send `architecture`. */
export type Offer = Built & {
  /** The name of the node that has the image. */
  readonly node: string;
  /** The image's `configId`. */
  readonly id: string;
  readonly sizeBytes: number;
  /** All of the image's names on that node. Digests appear as tags (see `digestTag`). */
  readonly names: readonly string[];
  /** Sideloaded: built, or loaded from an archive. The field's name is part of the wire format. */
  readonly isHandmade: boolean;
  /** Whether the peer has pinned the image. A copy inherits the pin. Release 0.3.0 omits this. */
  readonly isPinned?: boolean;
  /** True for a spare copy that no pod of that node has used. Default false. */
  readonly isSpare?: boolean;
  /** Wall time at which the image got the name that was asked for; 0: unknown. */
  readonly sinceMs: number;
};

export type Choice = {
  readonly id: string;
  readonly sizeBytes: number;
  readonly isHandmade: boolean;
  readonly isPinned: boolean;
  readonly sinceMs: number;
  readonly names: readonly string[];
  readonly nodes: readonly string[];
};

/** The image service of the other nodes. */
export interface ImagePeers {
  /** Queries all reachable nodes for a name or id. Ignores those that do not respond. */
  ask(name: string, signal: AbortSignal): Promise<readonly Offer[]>;
  blobsOf(node: string): BlobSource;
}

export type PeerImagesDeps = {
  readonly nodes: ImagePeers;
  readonly store: ImageStore;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Aborts all transfers when this node stops. */
  readonly stopping: AbortSignal;
};

export type FetchOptions = {
  /** `sideloaded`: only images that never came from a registry. */
  readonly which: 'sideloaded' | 'any';
  /** The image is not to be run here, but held or mounted. Default false. */
  readonly anyArchitecture?: boolean;
  /** With `anyArchitecture`: a native image wins over a newer foreign one. Default false. */
  readonly prefersNative?: boolean;
  /** The name that the image gets on this node. Default: the name that was asked for. */
  readonly tag?: string;
  /** The id of the local image with this name. */
  readonly localId?: string | undefined;
  readonly onProgress?: (progress: PullProgress) => void;
  /**
   * Set for a spare copy, which is not pinned, and whose transfer ends with the caller's signal.
   * `prepare` runs before the transfer, and may reject. Unless `mayLoad` resolves with true after
   * the transfer, the fetch ends as `none`.
   */
  readonly spare?: {
    readonly accepts: (offer: Offer) => boolean;
    readonly prepare: (choice: Choice) => Promise<void>;
    readonly mayLoad: () => Promise<boolean>;
  };
};

type TransferOptions = FetchOptions & { readonly tag: string };

export type FetchOutcome =
  | { readonly kind: 'fetched'; readonly id: string; readonly from: string }
  /** No peer has the image, or none has a newer one than this node. */
  | { readonly kind: 'none' }
  /** `foreign`: peers have it only for architectures that this node cannot run. */
  | { readonly kind: 'failed' | 'foreign'; readonly message: string };

const ASK_DEADLINE_MS = 3_000;
const FIND_DEADLINE_MS = 10_000;
export const LOAD_DEADLINE_MS = 30 * 60_000;
const SWEEP_MS = 5 * 60_000;
const CARRIED_KEPT_MS = 14 * 24 * 3_600_000;
/** A blob not requested for this long is probably unused; open readers survive its deletion. */
const UNREAD_MS = 60_000;
/** A node that sent corrupt content is skipped for this long. */
const DISTRUST_MS = 10 * 60_000;
/** A transfer needs three times the image's size: blobs, Docker's unpacked copy, and the image. */
export const TRANSFER_COPIES = 3;
const FOREIGN_IDS_MAX = 256;

export class PeerImages {
  readonly #deps: PeerImagesDeps;
  readonly #blobs: BlobStore;
  readonly #times: TagTimes;
  readonly #distrusted = new Map<string, number>();
  /**
   * By image id, the architectures of images that this node turned out to be unable to run. Needed
   * for offers that name no architecture.
   */
  readonly #foreign = new Map<string, string | undefined>();
  readonly #transfers = new Map<string, Promise<FetchOutcome>>();
  /** Serves the blobs of this node's images to other nodes. */
  readonly own: BlobServer;
  readonly pins: ImagePins;
  readonly spares: SpareRecords;
  /** The blobs of images that arrive from a hub, which may take days. */
  readonly carried: BlobStore;

  /** @param directory holds blobs in transit, the times of tags, the pins and the spares. */
  constructor(deps: PeerImagesDeps, directory: string) {
    this.#deps = deps;
    this.#blobs = new BlobStore(`${directory}/blobs`, deps.clock);
    this.carried = new BlobStore(`${directory}/carried`, deps.clock);
    this.#times = new TagTimes(`${directory}/names.json`);
    this.pins = new ImagePins(`${directory}/pins.json`, () => this.#inferPins());
    this.spares = new SpareRecords(`${directory}/spares.json`);
    this.own = new BlobServer({ ...deps, blobs: this.#blobs });
  }

  /** Deletes expired blobs periodically until the node stops. Never rejects. */
  async run(): Promise<void> {
    const { clock, stopping, log } = this.#deps;
    while (!stopping.aborted) {
      const sweeps = clock.isInDoubt?.()
        ? []
        : [this.#blobs.sweep(), this.carried.sweep(CARRIED_KEPT_MS, CARRIED_KEPT_MS)];
      await Promise.all(sweeps).catch((error: unknown) => {
        log.warn({ error: messageOf(error) }, 'deleting expired image blobs failed');
      });
      await sleep(SWEEP_MS, clock, stopping).catch(() => {});
    }
  }

  /** For DiskPressure: deletes idle blobs; returns the bytes freed. */
  async free(): Promise<number> {
    return (await this.#blobs.sweep(UNREAD_MS)) + (await this.carried.sweep(UNREAD_MS));
  }

  /**
   * Like `own`, for a caller that limits its readers itself. Its readers do not count toward the
   * limit for peers.
   */
  unlimitedServer(): BlobSource {
    return new BlobServer({ ...this.#deps, blobs: this.#blobs }, Number.POSITIVE_INFINITY);
  }

  /** This node's offer for a name or id, if it has the image. */
  async offer(name: string, signal: AbortSignal): Promise<Omit<Offer, 'node'> | undefined> {
    const image = await this.#find(name, signal);
    return image && this.#offerOf(image, name, signal);
  }

  /** As `offer`, but none if this node cannot serve the image: a peer would wait for it in vain. */
  async offerToPeer(name: string, signal: AbortSignal): Promise<Omit<Offer, 'node'> | undefined> {
    const image = await this.#find(name, signal);
    return image && !image.lacksLayers ? this.#offerOf(image, name, signal) : undefined;
  }

  async #offerOf(
    image: ImageContent,
    name: string,
    signal: AbortSignal,
  ): Promise<Omit<Offer, 'node'>> {
    const { configId: id, sizeBytes, taggedMs, architecture } = image;
    const nowMs = this.#deps.clock.nowMs();
    const sinceMs = (await this.#times.since(name, id, nowMs)) ?? taggedMs;
    const hasPin = (await this.pins.read())(image);
    const copies = hasPin ? [] : await this.spares.copiesOf(image);
    const isPinned = hasPin || copies.some(({ inheritsPin }) => inheritsPin);
    const origin = await this.#originOf(image, signal);
    // A Bundle's image counts as sideloaded wherever it came from: no registry knows its tag.
    const isHandmade = origin.isHandmade || CARRIED_TAG.test(name);
    return {
      id,
      sizeBytes,
      ...origin,
      isHandmade,
      isPinned,
      sinceMs,
      ...(copies.length > 0 && { isSpare: true }),
      ...(architecture && { architecture }),
    };
  }

  /** Fetches the image from peers. Rejects only when the signal fires, or as `spare.prepare` does. */
  async fetch(name: string, options: FetchOptions, signal: AbortSignal): Promise<FetchOutcome> {
    const { localId, anyArchitecture = false, prefersNative = false, tag = name } = options;
    const offers = await this.#accepted(name, options, signal);
    const takesAny = anyArchitecture && !(prefersNative && offers.some(isNative));
    const choice = chooseOffer(takesAny ? offers : await runnable(offers));
    if (choice === undefined && offers.length > 0) {
      const holders = [...new Set(offers.map(({ node }) => node))].join(', ');
      return { kind: 'foreign', message: describeForeign(offers, holders) };
    }
    if (choice === undefined || choice.id === localId) return { kind: 'none' };
    const local = localId === undefined ? undefined : await this.offer(name, signal);
    // The local image stays unless the other is known to be newer.
    if (local && (choice.id === local.id || choice.sinceMs <= local.sinceMs))
      return { kind: 'none' };
    if (options.which === 'sideloaded' && !choice.isHandmade) return { kind: 'none' };
    await options.spare?.prepare(choice);
    const wasKnown = this.#foreign.has(choice.id);
    // No pod joins the transfer of a spare copy, because that may be aborted.
    const outcome = await (options.spare
      ? this.#begin(choice, { ...options, tag }, signal)
      : this.#join(choice, { ...options, tag }));
    // The image's configuration showed an architecture that its offer did not name and that this
    // node cannot run. Choose again: another offer may fit.
    const isNews = outcome.kind === 'failed' && !wasKnown && this.#foreign.has(choice.id);
    return isNews ? this.fetch(name, options, signal) : outcome;
  }

  /**
   * What the local image means for a pod. `withheld`: it is a spare copy for pods with other
   * credentials. `sideloaded`: it is a spare copy, so a peer may have got a newer image since.
   */
  async standingOf(
    id: string,
    user: ImageUser,
    signal: AbortSignal,
  ): Promise<'usable' | 'withheld' | 'sideloaded'> {
    const { image, copies } = await this.#spareCopies(id, signal);
    if (image === undefined || copies.length === 0 || (await this.pins.read())(image))
      return 'usable';
    if (copies.some(({ users }) => users === undefined)) return 'sideloaded';
    return copies.some((copy) => mayUse(copy, user)) ? 'usable' : 'withheld';
  }

  /** Call this when a pod uses the image under `name`. A spare copy becomes a copy like any other. */
  async markUsed(id: string, name: string, signal: AbortSignal): Promise<void> {
    const { image, copies } = await this.#spareCopies(id, signal);
    if (image === undefined || copies.length === 0) return;
    try {
      // The name in the record may belong to another image by now.
      if (copies.some(({ inheritsPin }) => inheritsPin)) await this.pins.add(name, image.configId);
      await this.spares.edit((all) => all.filter((copy) => !isCopyOf(copy, image)));
    } catch (error) {
      // A full disk must not keep the pod from starting. The next container tries again.
      this.#deps.log.warn({ id, error: messageOf(error) }, 'recording the use of an image failed');
    }
  }

  async #spareCopies(id: string, signal: AbortSignal) {
    const hasAny = (await this.spares.read()).copies.length > 0;
    const image = hasAny ? await this.#find(id, signal) : undefined;
    return { image, copies: image ? await this.spares.copiesOf(image) : [] };
  }

  /** Pins the images that were just loaded under these names, and records now as their tag time. */
  async loaded(names: readonly string[], signal: AbortSignal): Promise<void> {
    for (const name of names) {
      const image = await this.#find(name, signal);
      if (image === undefined) continue;
      await this.pins.add(name, image.configId);
      if (image.id === name) continue;
      await this.#times.note(name, image.configId, await this.#newestTime(name, signal));
    }
  }

  /**
   * Pins this node's copy of an image if a peer has pinned the same image. This covers a node that
   * already had the image when it was loaded on the peer.
   */
  async adoptPin(name: string, signal: AbortSignal): Promise<void> {
    const local = await this.offer(name, signal);
    if (local === undefined || (local.isPinned && !local.isSpare)) return;
    const offers = await this.offers(name, signal);
    if (offers.some(({ id, isPinned }) => id === local.id && isPinned)) {
      await this.pins.add(name, local.id);
    }
  }

  async #originOf(
    image: ImageContent,
    signal: AbortSignal,
  ): Promise<Pick<Offer, 'names' | 'isHandmade'>> {
    const digests = (await this.#deps.store.hasRegistry(image, signal)) ? image.digests : [];
    const exact = digests.flatMap((digest) => digestTag(digest) ?? []);
    const isHandmade = exact.length === 0 && !image.tags.some((tag) => digestOfTag(tag));
    return { names: [...new Set([...image.tags, ...exact])], isHandmade };
  }

  /**
   * Infers the pins when there is no pin file. Releases without pins recorded a tag time for each
   * image that they loaded or copied, so sideloaded images with a tag time are pinned.
   */
  async #inferPins(): Promise<readonly Pin[]> {
    const { stopping } = this.#deps;
    const pins: Pin[] = [];
    for (const [name, id] of await this.#times.names()) {
      const image = await this.#find(name, stopping);
      const isSideloaded =
        image?.configId === id && (await this.#originOf(image, stopping)).isHandmade;
      if (isSideloaded) pins.push([name, id]);
    }
    return pins;
  }

  #join(choice: Choice, options: TransferOptions): Promise<FetchOutcome> {
    const key = `${choice.id} ${options.tag} ${options.anyArchitecture ?? false}`;
    const running = this.#transfers.get(key) ?? this.#begin(choice, options, this.#deps.stopping);
    this.#transfers.set(key, running);
    return running.finally(() => this.#transfers.delete(key));
  }

  async #begin(
    choice: Choice,
    options: TransferOptions,
    signal: AbortSignal,
  ): Promise<FetchOutcome> {
    const { log } = this.#deps;
    const { tag: name } = options;
    try {
      const from = await this.#transfer(choice, options, signal);
      if (from === undefined) return { kind: 'none' };
      return { kind: 'fetched', id: choice.id, from: from.join(', ') };
    } catch (error) {
      log.warn({ image: name, error: messageOf(error) }, 'fetching an image from peers failed');
      return { kind: 'failed', message: messageOf(error) };
    }
  }

  /** Resolves with the nodes that have sent the image, or with undefined if it was not loaded. */
  async #transfer(
    choice: Choice,
    options: TransferOptions,
    until: AbortSignal,
  ): Promise<readonly string[] | undefined> {
    const { tag: name, onProgress = () => {}, anyArchitecture, spare } = options;
    const { store, nodes, clock, log, stopping } = this.#deps;
    const { id, sizeBytes } = choice;
    await this.#checkFreeSpace(choice, stopping);
    const transfer = new Transfer(
      {
        ...this.#deps,
        blobs: this.#blobs,
        blobsOf: (node) => nodes.blobsOf(node),
        findNodes: async (image, signal) => {
          return (await this.#accepted(image, options, signal)).map(({ node }) => node);
        },
        onCorrupt: (node) => this.#distrusted.set(node, clock.monotonicMs() + DISTRUST_MS),
      },
      {
        id,
        sizeBytes,
        nodes: choice.nodes,
        onProgress,
        present: async (layers) => {
          if (!anyArchitecture) await this.#checkArchitecture(choice);
          return presentLayers({ store, blobs: this.#blobs }, layers, stopping);
        },
      },
      until,
    );
    const startedMs = clock.monotonicMs();
    const { layers, from } = await transfer.run();
    if (spare !== undefined && !(await spare.mayLoad())) return undefined;
    const arrivedMs = clock.monotonicMs();
    const names = namesFor(name, choice.names);
    const archive = packArchive({ id, names, layers }, this.#blobs);
    await withDeadline((signal) => store.load(archive, signal), {
      deadlineMs: LOAD_DEADLINE_MS,
      clock,
      what: `loading image ${name}`,
      signal: stopping,
    });
    if (choice.isPinned && spare === undefined) await this.pins.add(name, id);
    await this.#times.note(name, id, choice.sinceMs);
    const transferMs = Math.round(arrivedMs - startedMs);
    const loadMs = Math.round(clock.monotonicMs() - arrivedMs);
    log.info({ image: name, id, from, transferMs, loadMs }, 'fetched an image from peers');
    // `from` is empty if an earlier attempt had fetched every blob.
    return from.length > 0 ? from : choice.nodes;
  }

  /** Throws if this node cannot run the image. Reads the configuration, which arrives first. */
  async #checkArchitecture({ id, nodes }: Choice): Promise<void> {
    const image = { architecture: architectureOf(await readSmall(this.#blobs, id)) };
    if (await canRun(image)) return;
    if (this.#foreign.size >= FOREIGN_IDS_MAX) this.#foreign.clear();
    this.#foreign.set(id, image.architecture);
    throw new SkeinError('config-invalid', describeForeign([image], nodes.join(', ')));
  }

  async #checkFreeSpace({ sizeBytes }: Choice, signal: AbortSignal): Promise<void> {
    const { availableBytes } = await this.#deps.disk(signal);
    if (availableBytes >= TRANSFER_COPIES * sizeBytes) return;
    const text = `the image needs ${TRANSFER_COPIES * sizeBytes} bytes of disk during its transfer, and ${availableBytes} are free`;
    throw new SkeinError('store-full', text);
  }

  /**
   * The tag time for an image that was just loaded: now, but later than any peer's time for the
   * name, so that a wrong clock cannot let an older image win.
   */
  async #newestTime(name: string, signal: AbortSignal): Promise<number> {
    const names = [...new Set([name, plainName(name)])];
    const offers = (await Promise.all(names.map((one) => this.offers(one, signal)))).flat();
    return Math.max(this.#deps.clock.nowMs(), ...offers.map(({ sinceMs }) => sinceMs + 1));
  }

  async #accepted(name: string, { spare }: FetchOptions, signal: AbortSignal) {
    return (await this.offers(name, signal)).filter((offer) => spare?.accepts(offer) ?? true);
  }

  /**
   * The peers' offers for the name and for this machine's platform tag of it, without nodes that
   * recently sent corrupt content.
   */
  async offers(name: string, signal: AbortSignal): Promise<readonly Offer[]> {
    const { nodes, clock } = this.#deps;
    const options = { deadlineMs: ASK_DEADLINE_MS, clock, what: 'asking other nodes', signal };
    const ask = (one: string) =>
      withDeadline((inner) => nodes.ask(one, inner), options).catch(() => []);
    const own = platformTag(name, ARCHITECTURE);
    const offers = (await Promise.all([ask(name), own === undefined ? [] : ask(own)])).flat();
    signal.throwIfAborted();
    const nowMs = clock.monotonicMs();
    return offers
      .filter(({ node }) => (this.#distrusted.get(node) ?? 0) <= nowMs)
      .map((one) => ({ ...one, architecture: this.#foreign.get(one.id) ?? one.architecture }));
  }

  async #find(name: string, signal: AbortSignal): Promise<ImageContent | undefined> {
    const { store, clock } = this.#deps;
    const options = { deadlineMs: FIND_DEADLINE_MS, clock, what: `looking for ${name}`, signal };
    return withDeadline(async (inner) => {
      const image = await store.find(name, inner);
      const tag = digestTag(name);
      return image ?? (tag === undefined ? undefined : store.find(tag, inner));
    }, options);
  }
}

/** The offers for this machine's architecture. If there are none, the others that it can run. */
async function runnable(offers: readonly Offer[]): Promise<readonly Offer[]> {
  if (offers.some(isNative)) return offers.filter(isNative);
  const runs = await Promise.all(offers.map((offer) => canRun(offer)));
  return offers.filter((_, at) => runs[at]);
}

/** The requested name, and the tags that stand for the image's registry digests. */
function namesFor(name: string, others: readonly string[]): readonly string[] {
  const asked = name.startsWith('sha256:') ? [] : [digestTag(name) ?? taggedName(name)];
  return [...new Set([...asked, ...others.filter((other) => digestOfTag(other) !== undefined)])];
}

/**
 * The most recently tagged image; if the times are equal or unknown, the one that most nodes have.
 * Undefined without offers.
 */
function chooseOffer(offers: readonly Offer[]): Choice | undefined {
  const byId = new Map<string, Offer[]>();
  for (const offer of offers) byId.set(offer.id, [...(byId.get(offer.id) ?? []), offer]);
  const choices = [...byId].map(([id, same]) => ({
    id,
    sizeBytes: Math.max(...same.map(({ sizeBytes }) => sizeBytes)),
    // One node that pulled it is enough to know that a registry has it.
    isHandmade: same.every(({ isHandmade }) => isHandmade),
    isPinned: same.some(({ isPinned }) => isPinned),
    sinceMs: Math.max(...same.map(({ sinceMs }) => sinceMs)),
    names: [...new Set(same.flatMap(({ names }) => names))],
    nodes: [...new Set(same.map(({ node }) => node))],
  }));
  choices.sort(
    (a, b) => b.sinceMs - a.sinceMs || b.nodes.length - a.nodes.length || (a.id < b.id ? -1 : 1),
  );
  return choices[0];
}
