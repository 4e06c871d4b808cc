/** At the hub: lets each site read the images and packages of the revisions assigned to it. */

import type { BlobRequest, BlobSource, OpenBlob } from '../../../../contracts/blobs.ts';
import { SkeinError, toOperational } from '../../../../lib/errors.ts';
import type { Artifacts } from '../../kinds/artifacts.ts';
import { idsOf } from '../../kinds/carried-tags.ts';
import type { HubContext } from '../common/context.ts';
import { ImageKeeper } from './image-keeper.ts';
import { type PackageCopies, spreadPackage } from './package-copies.ts';
import type { ArtifactPorts } from './ports.ts';

type Revisions = {
  assignedTo(site: string): readonly Artifacts[];
  stored(): readonly Artifacts[];
};

type Transfer = { readonly site: string; readonly sinceMs: number };

/** The limit of concurrent transfers. Further requests are refused, and the sites retry. */
export const TRANSFERS_MAX = 64;
/**
 * When all slots are taken, a new request evicts the oldest transfer if that has run for this long.
 * Otherwise slow transfers could occupy all slots.
 */
const TURN_MS = 2 * 60_000;
/**
 * The limit per site. A site reads one blob at a time, but may ask for the next before the hub has
 * noticed that the previous transfer ended.
 */
const SITE_TRANSFERS_MAX = 2;
/** However many sites ask, the hub's nodes are searched at most once in this time. */
const SEARCH_MS = 10_000;

export class HubArtifacts {
  readonly #context: HubContext;
  readonly #ports: ArtifactPorts;
  readonly #revisions: Revisions;
  readonly #keeper: ImageKeeper;
  readonly #transfers = new Set<Transfer>();
  /**
   * Has an entry for the digest of each package of a stored revision: the last search for its
   * copies among the replicas, or undefined if this leader has not searched yet.
   */
  #searches = new Map<
    string,
    { readonly untilMs: number; readonly copies: Promise<PackageCopies> } | undefined
  >();
  #isRunning = false;
  #absent: ReadonlySet<string> = new Set();
  #silent: readonly string[] = [];

  constructor(context: HubContext, ports: ArtifactPorts, revisions: Revisions) {
    this.#context = context;
    this.#ports = ports;
    this.#revisions = revisions;
    this.#keeper = new ImageKeeper(context, ports, {
      prefix: 'hub',
      stored: () => revisions.stored(),
      afterRound: async (absent, nodes) => {
        this.#absent = absent;
        this.#silent = ports
          .replicas()
          .filter((name) => !nodes.some(({ node, images }) => node === name && images));
      },
    });
    ports.serveBlobs(context.channels, (site) => ({
      open: (request, signal) => this.#open(site, request, signal),
    }));
  }

  /** Call this once `stored()` lists all revisions. Resolves when the context's signal fires. */
  run(): Promise<void> {
    this.#isRunning = true;
    // Mark the packages that are already stored as known, so that `changed` does not copy them
    // again. A node has room for few packages, and old ones would displace new ones.
    this.#searches = new Map(this.#storedPackages().map((digest) => [digest, undefined]));
    return this.#keeper.run();
  }

  /** Call this after a revision was added or deleted. */
  changed(): void {
    if (!this.#isRunning) return;
    this.#keeper.changed();
    const stored = this.#storedPackages();
    for (const digest of this.#searches.keys())
      if (!stored.includes(digest)) this.#searches.delete(digest);
    for (const digest of stored) if (!this.#searches.has(digest)) void this.#search(digest);
  }

  /** `signal` fires when the transfer is over. */
  async #open(site: string, request: BlobRequest, signal: AbortSignal): Promise<OpenBlob> {
    const isPackage = request.image === '';
    const isAssigned = ({ images = [], packages = [] }: Artifacts) =>
      isPackage
        ? packages.some(({ digest }) => digest === request.digest)
        : images.some((image) => idsOf(image).includes(request.image));
    if (!this.#isRunning || !this.#revisions.assignedTo(site).some(isAssigned)) throw notAssigned();
    const transfer = this.#admit(site, signal);
    const source = await (isPackage
      ? this.#packageSource(request)
      : this.#imageSource(request, signal));
    const { sizeBytes, chunks } = await source.open(request, signal).catch((error: unknown) => {
      // Say where the error happened, or a full disk or a Docker error at the hub would look like
      // the site's own.
      const { code, message, retryable } = toOperational(error, 'reading it');
      throw new SkeinError(code, `at the hub: ${message}`, { retryable });
    });
    return { sizeBytes, chunks: this.#whileAdmitted(transfer, chunks) };
  }

  async *#whileAdmitted(transfer: Transfer, chunks: OpenBlob['chunks']): OpenBlob['chunks'] {
    for await (const chunk of chunks) {
      if (!this.#transfers.has(transfer)) throw busy();
      yield chunk;
    }
  }

  #admit(site: string, signal: AbortSignal): Transfer {
    signal.throwIfAborted();
    const nowMs = this.#context.clock.monotonicMs();
    const own = [...this.#transfers].filter((other) => other.site === site);
    if (own.length >= SITE_TRANSFERS_MAX) throw busy();
    const [oldest] = this.#transfers;
    if (oldest !== undefined && this.#transfers.size >= TRANSFERS_MAX) {
      if (nowMs - oldest.sinceMs < TURN_MS) throw busy();
      this.#transfers.delete(oldest);
    }
    const transfer = { site, sinceMs: nowMs };
    this.#transfers.add(transfer);
    signal.addEventListener('abort', () => this.#transfers.delete(transfer), { once: true });
    return transfer;
  }

  async #imageSource({ image, digest }: BlobRequest, signal: AbortSignal): Promise<BlobSource> {
    const { images, nodeName } = this.#ports;
    const digests = await images.digestsOf(image, signal);
    // The node's blob source serves any blob that it has, whichever image the request names. So
    // check here that the blob belongs to the assigned image.
    if (digests?.includes(digest)) return images.blobsOf(nodeName);
    if (digests !== undefined) throw notAssigned();
    this.#keeper.lookAgain(SEARCH_MS);
    if (this.#absent.has(image))
      throw missing(this.#silent, 'load it there with "skein image load"');
    throw later(`the hub's leader is copying it; if that lasts, see the log of ${nodeName}`);
  }

  async #packageSource({ digest }: BlobRequest): Promise<BlobSource> {
    const { packages, nodeName } = this.#ports;
    const { holders, silent } = await this.#search(digest);
    const holder = holders.includes(nodeName) ? nodeName : holders[0];
    if (holder === undefined) throw missing(silent, 'run "skein fleet upgrade" with it again');
    return packages.blobsOf(holder);
  }

  #search(digest: string): Promise<PackageCopies> {
    const { clock, signal } = this.#context;
    const last = this.#searches.get(digest);
    if (last !== undefined && clock.monotonicMs() < last.untilMs) return last.copies;
    const copies = spreadPackage(this.#ports, digest, signal);
    this.#searches.set(digest, { untilMs: clock.monotonicMs() + SEARCH_MS, copies });
    return copies;
  }

  #storedPackages(): string[] {
    return this.#revisions
      .stored()
      .flatMap(({ packages = [] }) => packages.map(({ digest }) => digest));
  }
}

const later = (text: string): SkeinError => new SkeinError('overloaded', text, { retryable: true });
const busy = (): SkeinError => later('the hub is busy with other transfers');

/** Retryable, since a new leader may not have made its assignments yet. */
const notAssigned = (): SkeinError =>
  new SkeinError('not-admitted', 'the hub has not assigned it to this site', { retryable: true });

function missing(silent: readonly string[], remedy: string): SkeinError {
  if (silent.length > 0)
    return later(`at the hub it may be on ${silent.join(', ')}, which does not answer`);
  return new SkeinError('prerequisite-missing', `no replica of the hub has it; ${remedy}`);
}
