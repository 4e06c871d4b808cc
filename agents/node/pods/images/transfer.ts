/**
 * Fetches one image from peers into the blob store: the configuration, verified by the id, then the
 * missing layers, verified by the configuration. Layers come from several nodes at once; an
 * interrupted one resumes from any node.
 */

import type { BlobSource } from '../../../../src/contracts/blobs.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { hasCode, messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Random } from '../../../../src/lib/random.ts';
import type { BlobStore, BlobWriter } from '../../common/blob-store.ts';
import type { PullProgress } from '../ports.ts';
import { layersOf, readSmall } from './archive.ts';

export type TransferDeps = {
  readonly blobs: BlobStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly blobsOf: (node: string) => BlobSource;
  /** Queries the nodes that have the image; called when all known ones are in backoff. */
  readonly findNodes: (id: string, signal: AbortSignal) => Promise<readonly string[]>;
  /** Called with a node that sent a blob with a wrong digest. */
  readonly onCorrupt: (node: string) => void;
};

export type TransferRequest = {
  readonly id: string;
  readonly nodes: readonly string[];
  /** For progress only. */
  readonly sizeBytes: number;
  /** Returns those of the image's layers that are present locally. */
  readonly present: (layers: readonly string[]) => Promise<ReadonlySet<string>>;
  readonly onProgress: (progress: PullProgress) => void;
  /** Reads one layer at a time, and rejects with the first error of a read. Default false. */
  readonly isSinglePass?: boolean;
};

/** Concurrent layer downloads. */
const LAYERS_AT_ONCE = 4;
/** The transfer fails after this long without data; partial blobs are kept. */
const STALL_MS = 60_000;

type Source = { readsNow: number; failures: number; backoffUntilMs: number };

const BACKOFF = { initialMs: 250, maxMs: 10_000 };

export type NextSource =
  | { readonly kind: 'read'; readonly node: string }
  /** All are in backoff, the first until `untilMs`. */
  | { readonly kind: 'wait'; readonly untilMs: number }
  | { readonly kind: 'none' };

export class Transfer {
  readonly #deps: TransferDeps;
  readonly #request: TransferRequest;
  readonly #sources: Sources;
  readonly #signal: AbortSignal;
  readonly #from = new Set<string>();
  #doneBytes = 0;
  #progressMs: number;
  #problem = 'no node has it any more';

  constructor(deps: TransferDeps, request: TransferRequest, signal: AbortSignal) {
    this.#deps = deps;
    this.#request = request;
    this.#signal = signal;
    this.#sources = new Sources(deps.random);
    this.#sources.add(request.nodes);
    this.#progressMs = deps.clock.monotonicMs();
  }

  /** Resolves when all blobs are in the store, with the image's layers and the source nodes. */
  async run(): Promise<{ readonly layers: readonly string[]; readonly from: readonly string[] }> {
    const { blobs } = this.#deps;
    const { id, present, isSinglePass } = this.#request;
    await this.#fetch(id);
    const layers = layersOf(await readSmall(blobs, id));
    const here = await present(layers);
    const missing = [...new Set(layers.filter((layer) => !here.has(layer)))];
    const worker = async () => {
      for (let layer = missing.shift(); layer !== undefined; layer = missing.shift()) {
        await this.#fetch(layer);
      }
    };
    await Promise.all(Array.from({ length: isSinglePass ? 1 : LAYERS_AT_ONCE }, worker));
    return { layers, from: [...this.#from] };
  }

  /** Concurrent transfers fetch a shared layer once. */
  #fetch(digest: string): Promise<void> {
    const { blobs } = this.#deps;
    return blobs.withLock(digest, async () => {
      if ((await blobs.sizeOf(digest)) === undefined) await this.#download(digest);
    });
  }

  async #download(digest: string): Promise<void> {
    const writer = await this.#deps.blobs.write(digest);
    // The source of an earlier attempt's bytes is unknown, so no node is blamed for a wrong digest
    // after a resume. A single pass blames its only source anyway, because over a bad link a blob
    // may never arrive in one attempt.
    const isMixed = writer.offset > 0 && !this.#request.isSinglePass;
    const writers = new Set(isMixed ? ['an earlier attempt'] : []);
    let mayMixSources = true;
    try {
      for (;;) {
        const node = await this.#nextNode();
        if (!mayMixSources && writers.size > 0 && !writers.has(node)) {
          await writer.restart();
          writers.clear();
        }
        writers.add(node);
        if (!(await this.#read(node, digest, writer))) continue;
        if (await writer.finish()) return;
        await writer.restart();
        this.#blame(digest, writers);
        writers.clear();
        // From now on fetch the whole blob from one node, to identify the corrupt source.
        mayMixSources = false;
      }
    } finally {
      await writer.close();
    }
  }

  /** Returns true if the blob is complete. */
  async #read(node: string, digest: string, writer: BlobWriter): Promise<boolean> {
    const { blobsOf, clock } = this.#deps;
    const { id, onProgress, sizeBytes: totalBytes } = this.#request;
    let how: 'succeeded' | 'failed' = 'failed';
    try {
      const request = { image: id, digest, offset: writer.offset };
      const { sizeBytes, chunks } = await blobsOf(node).open(request, this.#signal);
      for await (const chunk of chunks) {
        await writer.write(chunk);
        this.#progressMs = clock.monotonicMs();
        this.#doneBytes += chunk.byteLength;
        onProgress({ doneBytes: Math.min(this.#doneBytes, totalBytes), totalBytes });
      }
      this.#from.add(node);
      how = 'succeeded';
      return writer.offset >= sizeBytes;
    } catch (error) {
      this.#signal.throwIfAborted();
      if (this.#request.isSinglePass) throw error;
      this.#problem = `${node}: ${messageOf(error)}`;
      // An overloaded node is alive: keep waiting.
      if (hasCode(error, 'overloaded')) this.#progressMs = clock.monotonicMs();
      this.#deps.log.debug(
        { nodeName: node, digest, error: messageOf(error) },
        'a blob transfer failed',
      );
      return false;
    } finally {
      this.#sources.ended(node, clock.monotonicMs(), how);
    }
  }

  /** Waits for an available node. Rejects with peer-unreachable after the stall timeout. */
  async #nextNode(): Promise<string> {
    const { clock, findNodes } = this.#deps;
    const { id } = this.#request;
    for (;;) {
      const next = this.#sources.next(clock.monotonicMs());
      if (next.kind === 'read') return next.node;
      if (clock.monotonicMs() - this.#progressMs > STALL_MS || next.kind === 'none') {
        const text = `image ${id} cannot be fetched from another node: ${this.#problem}`;
        throw new SkeinError('peer-unreachable', text, { retryable: true });
      }
      await sleep(next.untilMs - clock.monotonicMs(), clock, this.#signal);
      this.#sources.add(await findNodes(id, this.#signal));
    }
  }

  #blame(digest: string, writers: ReadonlySet<string>): void {
    const { log, onCorrupt } = this.#deps;
    const [only, ...others] = writers;
    log.warn({ digest, nodes: [...writers] }, 'an image blob does not match its digest');
    this.#problem = `the blob from ${[...writers].join(' and ')} does not match its digest`;
    if (only === undefined || others.length > 0) return;
    this.#sources.refuse(only);
    onCorrupt(only);
  }
}

/** Picks the peer for the next blob: the least busy one that is not in backoff. No I/O. */
class Sources {
  readonly #random: Random;
  readonly #sources = new Map<string, Source>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Adds the nodes that are not known yet. */
  add(nodes: readonly string[]): void {
    for (const node of nodes) {
      if (this.#sources.has(node)) continue;
      this.#sources.set(node, { readsNow: 0, failures: 0, backoffUntilMs: 0 });
    }
  }

  refuse(node: string): void {
    this.#sources.delete(node);
  }

  /** Picks a node and counts a read as started. */
  next(nowMs: number): NextSource {
    let best: [string, Source] | undefined;
    let untilMs = Number.POSITIVE_INFINITY;
    for (const [node, source] of this.#sources) {
      if (source.backoffUntilMs > nowMs) untilMs = Math.min(untilMs, source.backoffUntilMs);
      else if (best === undefined || source.readsNow < best[1].readsNow) best = [node, source];
    }
    if (best !== undefined) {
      best[1].readsNow++;
      return { kind: 'read', node: best[0] };
    }
    return untilMs === Number.POSITIVE_INFINITY ? { kind: 'none' } : { kind: 'wait', untilMs };
  }

  /** Counts a read as finished; after a failure the node is in exponential backoff. */
  ended(node: string, nowMs: number, how: 'succeeded' | 'failed'): void {
    const source = this.#sources.get(node);
    if (source === undefined) return;
    source.readsNow--;
    if (how === 'succeeded') source.failures = 0;
    else source.backoffUntilMs = nowMs + backoffMs(source.failures++, BACKOFF, this.#random);
  }
}
