/** Judges the progress of a pull from what containerd has stored for it so far. Pure. */

import type { PullProgress } from '../../../ports.ts';

export type Download = {
  readonly ref: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
};

export type PullState = {
  /** The number of the pull's blobs, downloads and snapshots. */
  readonly resources: number;
  readonly downloads: readonly Download[];
  /** The bytes of the running downloads of all other pulls. */
  readonly otherBytes: number;
};

export type PullLimits = {
  /** Longest wait for the registry's first answer. */
  readonly answerMs: number;
  /** Longest time without progress afterwards. */
  readonly stallMs: number;
};

/** Unpacking a layer to a slow disk shows no progress. That may last this many times `stallMs`. */
const UNPACK_STALLS_MAX = 30;

export class PullWatch {
  readonly #limits: PullLimits;
  /** Also the downloads that have ended. */
  readonly #downloads = new Map<string, Download>();
  #mark = '';
  #advancedMs: number;
  #isDownloading = false;
  /** containerd stores nothing before the registry has granted the manifest. */
  answered = false;

  constructor(limits: PullLimits, nowMs: number) {
    this.#limits = limits;
    this.#advancedMs = nowMs;
  }

  /** Returns the progress if the pull has advanced. */
  observe(
    { resources, downloads, otherBytes }: PullState,
    nowMs: number,
  ): PullProgress | undefined {
    if (resources === 0) return undefined;
    this.answered = true;
    this.#isDownloading = downloads.length > 0;
    for (const [ref, known] of this.#downloads)
      this.#downloads.set(ref, { ...known, doneBytes: known.totalBytes });
    for (const download of downloads) this.#downloads.set(download.ref, download);
    const all = [...this.#downloads.values()];
    const doneBytes = all.reduce((sum, one) => sum + one.doneBytes, 0);
    const totalBytes = all.reduce((sum, one) => sum + one.totalBytes, 0);
    // All pulls may share one queue, so downloads that have not begun advance with the other pulls.
    const isQueued = this.#isDownloading && downloads.every((one) => one.doneBytes === 0);
    const mark = `${resources} ${doneBytes} ${isQueued && otherBytes}`;
    if (mark === this.#mark) return undefined;
    this.#mark = mark;
    this.#advancedMs = nowMs;
    return { doneBytes, totalBytes };
  }

  /** The reason to give the pull up, if it has been silent for too long. */
  overdue(nowMs: number): string | undefined {
    const { answerMs, stallMs } = this.#limits;
    const limitMs = this.answered
      ? stallMs * (this.#isDownloading ? 1 : UNPACK_STALLS_MAX)
      : answerMs;
    if (nowMs - this.#advancedMs < limitMs) return undefined;
    return this.answered
      ? `the pull made no progress for ${limitMs / 1000} s`
      : `the registry did not answer within ${limitMs / 1000} s`;
  }
}
