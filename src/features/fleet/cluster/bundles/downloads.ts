/**
 * Downloads the contents of Bundles in a queue of its own, so that a stalled link cannot delay the
 * reconciler that repairs their objects.
 */

import { type Reconciler, runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import type { SiteContext } from '../common/context.ts';
import { type Download, fetchContent } from '../common/revision-fetch.ts';
import type { BundleStore } from './bundle-store.ts';
import type { Verdict } from './decide-bundle.ts';

/** The longest delay is high because content that fails verification is downloaded whole again. */
const BACKOFF = { initialMs: 1000, maxMs: 3_600_000 };
const FETCHING: Verdict = {
  state: 'Waiting',
  reason: 'Fetching',
  message: 'its content has not arrived from the hub',
};

/** Runs one download at a time. The queue's keys are the names of Bundles. */
export class Downloads {
  readonly stopped: Promise<void>;
  readonly #context: SiteContext;
  readonly #store: BundleStore;
  readonly #onChange: (bundle: string) => void;
  readonly #reconciler: Reconciler;
  readonly #running = new Map<string, Download & { verdict: Verdict }>();

  constructor(context: SiteContext, store: BundleStore, onChange: (bundle: string) => void) {
    this.#context = context;
    this.#store = store;
    this.#onChange = onChange;
    this.#reconciler = runReconciler({
      ...context,
      name: 'bundle-downloads',
      concurrency: 1,
      timeoutMs: 'none',
      backoff: BACKOFF,
      watches: [],
      reconcile: (name, signal) => this.#fetch(name, signal),
    });
    this.stopped = this.#reconciler.stopped;
    context.onConnection(() => {
      for (const name of this.#running.keys()) this.#reconciler.add(name);
    });
  }

  /** Starts to download a missing content, unless that has begun. Returns the download's state. */
  obtain(bundle: string, digest: string): Verdict {
    const known = this.#running.get(bundle);
    if (known?.digest === digest) return known.verdict;
    this.#running.set(bundle, { bundle, digest, pieces: [], verdict: FETCHING });
    this.#reconciler.add(bundle);
    return FETCHING;
  }

  async #fetch(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const download = this.#running.get(name);
    if (download === undefined || !this.#context.isConnected()) return { kind: 'done' };
    const bundle = this.#store.bundles.get({ name });
    try {
      if (bundle?.spec.assignment?.release?.contentDigest === download.digest)
        await this.#store.put(bundle, await fetchContent(this.#context, download, signal));
      if (this.#running.get(name) === download) this.#running.delete(name);
      return { kind: 'done' };
    } catch (error) {
      const why = messageOf(error);
      download.verdict = hasCode(error, 'data-damaged')
        ? {
            state: 'Failed',
            reason: 'NotVerified',
            message: `${why}; delete the BundleRevision at the hub, and apply the Bundle again`,
          }
        : { ...FETCHING, message: `${FETCHING.message}: ${why}` };
      return { kind: 'retry', reason: why };
    } finally {
      this.#onChange(name);
    }
  }
}
