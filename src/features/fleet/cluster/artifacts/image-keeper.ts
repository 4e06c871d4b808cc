/**
 * Keeps the images of stored revisions on a cluster's replicas, and removes the carried images that
 * no stored revision needs.
 */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { type Reconciler, runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { abortableWait } from '../../../../lib/async.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import type { Artifacts, CarriedImage } from '../../kinds/artifacts.ts';
import { type HeldImage, heldImages, type TagPrefix } from '../../kinds/carried-tags.ts';
import { decideCopies, decideReleases, idOf, nodesWith } from './decide-images.ts';
import type { ArtifactPorts, NodeImages } from './ports.ts';

type Options = {
  readonly prefix: TagPrefix;
  stored(): readonly Artifacts[];
  /** Returns false while `stored()` lacks a revision. No image is removed during that time. */
  readonly isComplete?: (() => boolean) | undefined;
  /**
   * Called at the end of each round. `absent` has the ids of the images that no reachable replica
   * has.
   */
  afterRound(absent: ReadonlySet<string>, nodes: readonly NodeImages[]): Promise<void>;
};

const KEY = 'images';
/** The interval between rounds. No event reports a replaced node or a removed image. */
const ROUND_MS = 5 * 60_000;
const BACKOFF = { initialMs: 2_000, maxMs: ROUND_MS };

export class ImageKeeper {
  readonly #context: ControllerContext;
  readonly #ports: ArtifactPorts;
  readonly #options: Options;
  readonly #mutex = new KeyedMutex();
  /**
   * The tags that this leader has pinned. Seeing a tag on the node is not enough, because a crash
   * may have happened between loading the image and pinning it.
   */
  readonly #pinned = new Set<string>();
  #reconciler: Reconciler | undefined;
  #storedTags = '';
  #hasSeenImages = false;

  constructor(context: ControllerContext, ports: ArtifactPorts, options: Options) {
    this.#context = context;
    this.#ports = ports;
    this.#options = options;
  }

  /** Resolves when the context's signal has fired. */
  run(): Promise<void> {
    const { prefix } = this.#options;
    this.#reconciler = runReconciler({
      ...this.#context,
      name: `${prefix}-images`,
      watches: [],
      timeoutMs: 'none',
      backoff: BACKOFF,
      reconcile: (_key, signal) => abortableWait(this.#round(signal), signal),
    });
    this.#reconciler.add(KEY);
    return this.#reconciler.stopped;
  }

  /** Starts a round if the stored revisions have other images than before. */
  changed(): void {
    if (this.#options.isComplete?.() === false) return;
    const tags = [...this.#held().keys()].sort().join();
    if (tags !== this.#storedTags) this.lookAgain(0);
    this.#storedTags = tags;
  }

  lookAgain(delayMs: number): void {
    this.#reconciler?.addAfter(KEY, delayMs);
  }

  /**
   * Pins the image on this node, after copying it from another replica if this node lacks it.
   * Returns false if no replica has the image.
   */
  async hold(
    { id, tag }: HeldImage,
    nodes: readonly NodeImages[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { images, nodeName } = this.#ports;
    const own = nodes.find(({ node }) => node === nodeName);
    if (this.#pinned.has(tag) && own && idOf(own, tag) === id) return true;
    const release = await this.#mutex.take(id, signal);
    try {
      if ((await images.digestsOf(id, signal)) === undefined) {
        const holders = nodesWith(this.#otherReplicas(nodes), id);
        if (holders.length === 0) return false;
        const source = images.blobsOf(this.#context.random.pick(holders));
        await images.receive({ id, tag }, { source, signal, tell: () => {} });
      }
      await images.tag(id, tag, signal);
      this.#pinned.add(tag);
      return true;
    } finally {
      release();
    }
  }

  /** Copies an image that this node holds to other replicas. Returns the failures. */
  async copy({ tag }: HeldImage, nodes: readonly NodeImages[]): Promise<string[]> {
    const outcomes = await Promise.allSettled(
      decideCopies(this.#otherReplicas(nodes), tag).map((node) =>
        this.#ports.images.spread(tag, node, true),
      ),
    );
    return outcomes.flatMap((one) => (one.status === 'rejected' ? messageOf(one.reason) : []));
  }

  async #round(signal: AbortSignal): Promise<ReconcileResult> {
    const { images } = this.#ports;
    const nodes = await images.list();
    const stored = this.#stored();
    const failures: string[] = [];
    const fail = (error: unknown) => void failures.push(messageOf(error));
    // Remove unneeded images before copying any, since the disk may be full.
    const releases = decideReleases(nodes, stored, this.#options.prefix);
    if (releases.length > 0) this.#pinned.clear();
    const mayRelease = this.#options.isComplete?.() ?? true;
    for (const { name, node } of mayRelease ? releases : []) {
      signal.throwIfAborted();
      await images.remove(name, node).catch(fail);
    }
    const absent = new Set<string>();
    for (const image of this.#held().values()) {
      signal.throwIfAborted();
      const isHeld = await this.hold(image, nodes, signal).catch(fail);
      if (isHeld) failures.push(...(await this.copy(image, nodes)));
      if (isHeld === false) absent.add(image.id);
    }
    await this.#options.afterRound(absent, nodes);
    if (failures.length > 0) return { kind: 'retry', reason: failures.join('; ') };
    const hasImages = stored.length + releases.length > 0;
    this.#hasSeenImages ||= hasImages;
    const mayHaveMore = this.#hasSeenImages && nodes.some((node) => node.images === undefined);
    return hasImages || mayHaveMore ? { kind: 'again', afterMs: ROUND_MS } : { kind: 'done' };
  }

  #stored(): CarriedImage[] {
    return this.#options.stored().flatMap(({ images = [] }) => images);
  }

  /** The images that the replicas should hold, by tag. */
  #held(): Map<string, HeldImage> {
    const all = this.#stored().flatMap((image) => heldImages(image, this.#options.prefix));
    return new Map(all.map((image) => [image.tag, image]));
  }

  /** Leaves out the workers, because no node copies an image from a worker. */
  #otherReplicas(nodes: readonly NodeImages[]): NodeImages[] {
    const replicas = this.#ports.replicas();
    return nodes.filter(({ node }) => node !== this.#ports.nodeName && replicas.includes(node));
  }
}
