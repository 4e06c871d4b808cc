/**
 * Limits the number of stored objects that are kept parsed. A parsed object takes two to three
 * times the memory of its text, so a large state cannot keep them all: new and recently used ones
 * stay, within a budget of text, and the others are parsed again on access. Eviction is second
 * chance: an object used since the last check stays for another round.
 */

import { scaledToMemory } from '../lib/usable-memory.ts';

/** The interface of a version to the cache. */
export interface Parsed {
  /** Length of the text. */
  readonly textBytes: number;
  /** True once the object has been replaced or deleted. Only watchers still read such a version. */
  readonly isOutdated: boolean;
  /** Returns true if the object was used since the last call. */
  takeUsed(): boolean;
  /** Drops the parsed form. */
  forget(): void;
}

/** Total text of the objects that are kept parsed, with ample memory: up to 50 MiB of heap. */
const PARSED_TEXT_BYTES_MAX = 16 * 1024 * 1024;

/** Outdated versions may take this share of the budget. Then all but the latest are dropped. */
const OUTDATED_SHARE = 1 / 8;
/**
 * This many of the latest outdated versions may exceed that share, though not the whole budget,
 * because the watchers of their change are about to read them. A deletion makes two: the stored
 * version, and its copy with the deletion's revision.
 */
const OUTDATED_KEPT = 2;

/** Versions that hold a parsed form, oldest first. */
export class ParseCache {
  readonly #bytesMax: number;
  #ring: (Parsed | undefined)[] = [];
  #head = 0;
  #bytes = 0;
  /** The part of `#bytes` that belongs to outdated versions. */
  #outdatedBytes = 0;
  #latestOutdated: Parsed[] = [];

  /** @param bytesMax default 16 MiB of text, and less on a machine with under 4 GiB. */
  constructor(bytesMax = scaledToMemory(PARSED_TEXT_BYTES_MAX)) {
    this.#bytesMax = bytesMax;
  }

  /** Total text of the versions that hold a parsed form. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a version that has just been parsed, and evicts others beyond the budget. */
  add(version: Parsed): void {
    this.#ring.push(version);
    this.#bytes += version.textBytes;
    if (version.isOutdated) this.noteOutdated(version);
    while (this.#bytes > this.#bytesMax) this.#evictOrRequeue();
    if (this.#head > 1024 && this.#head * 2 > this.#ring.length) {
      this.#ring = this.#ring.slice(this.#head);
      this.#head = 0;
    }
  }

  /**
   * Call it when a version that holds a parsed form has become outdated. Without this, a small
   * cluster with many writes would fill the whole budget with versions that nobody reads.
   */
  noteOutdated(latest: Parsed): void {
    this.#outdatedBytes += latest.textBytes;
    if (this.#latestOutdated.push(latest) > OUTDATED_KEPT) this.#latestOutdated.shift();
    if (this.#outdatedBytes <= this.#bytesMax * OUTDATED_SHARE) return;
    const kept: Parsed[] = [];
    for (const version of this.#ring) {
      if (version?.isOutdated && !this.#latestOutdated.includes(version)) this.#evict(version);
      else if (version !== undefined) kept.push(version);
    }
    this.#ring = kept;
    this.#head = 0;
  }

  /**
   * Drops every parsed form, to free memory; an object is parsed again on its next access.
   * src/host/idle-memory.ts clears the cache when the node has become quiet after its start or
   * after a busy period.
   */
  clear(): void {
    for (const version of this.#ring) version?.forget();
    this.#ring = [];
    this.#head = 0;
    this.#bytes = 0;
    this.#outdatedBytes = 0;
    this.#latestOutdated = [];
  }

  /** Checks the oldest version: evicts it, or moves it to the end of the queue. */
  #evictOrRequeue(): void {
    const oldest = this.#ring[this.#head] as Parsed;
    this.#ring[this.#head++] = undefined;
    if (oldest.takeUsed()) this.#ring.push(oldest);
    else this.#evict(oldest);
  }

  #evict(version: Parsed): void {
    this.#bytes -= version.textBytes;
    if (version.isOutdated) this.#outdatedBytes -= version.textBytes;
    version.forget();
  }
}
