/**
 * Keeps one site (a cluster in which this witness votes) running. A site's failure must not end the
 * other sites, so the site is restarted within this process.
 */

import { EventEmitter } from 'node:events';
import { basename } from 'node:path';
import type { SiteReport } from '../control/witness-types.ts';
import { backoffMs } from '../lib/backoff.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { defaultAdvertiseAddress, watchAddress } from '../settings/default-address.ts';
import { type GivenSettings, rejoinRemedy, type SavedSite, sitePaths } from './site-file.ts';
import { type SiteComponents, type SiteEnd, SiteRun } from './site-run.ts';

const RESTART_BACKOFF = { initialMs: 1000, maxMs: 30_000 };
/** After a run of this length the backoff begins anew. */
const STABLE_MS = 10_000;
/**
 * Pause before an ended site stops, so that the answer to the message about its removal is sent.
 */
const FAREWELL_MS = 200;
const REMOVED = 'it was removed from its cluster';

type Interruption = SiteEnd | { readonly kind: 'restart' };

export class Site {
  readonly id: string;
  readonly saved: SavedSite;
  readonly #components: SiteComponents;
  readonly #directory: string;
  #run: SiteRun | undefined;
  #problem: string | undefined;
  /** Ends the present run or pause. */
  #interrupt: (why: Interruption) => void = () => {};
  #isStopped = false;
  readonly #started = Promise.withResolvers<void>();
  readonly #over: Promise<void>;

  /** Starts the site, unless it has ended. */
  constructor(components: SiteComponents, directory: string, saved: SavedSite) {
    this.id = basename(directory);
    this.saved = saved;
    this.#directory = directory;
    const logger = components.logger.child({ site: this.id, cluster: saved.file.clusterId });
    this.#components = { ...components, logger };
    this.#over = this.#supervise().finally(this.#started.resolve);
  }

  /** Resolves when its first start has succeeded or failed. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  /** Undefined between two starts. */
  get run(): SiteRun | undefined {
    return this.#run;
  }

  report(): SiteReport {
    const { clusterId, peer, settings, ended } = this.saved.file;
    const { nodeName: node, meshPort: port, httpsPort, link } = settings;
    const metered = link === 'metered';
    const ports = { port, ...(httpsPort ? { httpsPort } : {}) };
    const own = { id: this.id, clusterId, node, peer, ...ports, ...(metered && { metered }) };
    if (ended !== undefined) return { ...own, state: 'ended', problem: ended };
    if (this.#run !== undefined) {
      const warning = this.#run.problem();
      return { ...own, state: 'running', ...this.#run.view(), ...(warning && { warning }) };
    }
    if (this.#problem === undefined) return { ...own, state: 'starting' };
    return { ...own, state: 'failing', problem: this.#problem };
  }

  /** Saves other settings, and restarts with them. */
  async configure(given: GivenSettings): Promise<void> {
    await this.saved.save({ settings: { ...this.saved.file.settings, ...given } });
    this.#interrupt({ kind: 'restart' });
  }

  /** Asks the cluster to remove this witness. Rejects with the cluster's refusal. */
  async leave(): Promise<void> {
    try {
      if (this.#run === undefined) throw new SkeinError('peer-unreachable', 'it is not running');
      await this.#run.requestRemoval();
    } catch (error) {
      if (this.saved.file.ended === undefined) throw error;
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#interrupt({ kind: 'restart' });
    await this.#over;
    await this.saved.flush();
  }

  async #supervise(): Promise<void> {
    const { clock, random, logger } = this.#components;
    let failures = 0;
    while (!this.#isStopped && this.saved.file.ended === undefined) {
      const startMs = clock.monotonicMs();
      try {
        await this.#runOnce();
      } catch (error) {
        const remedy = hasCode(error, 'data-damaged') ? `; ${rejoinRemedy(this.id)}` : '';
        this.#problem = `${messageOf(error)}${remedy}`;
        logger.error({ error, problem: this.#problem }, 'a site has failed');
        this.#started.resolve();
        if (clock.monotonicMs() - startMs > STABLE_MS) failures = 0;
        await this.#pause(backoffMs(failures++, RESTART_BACKOFF, random));
      }
    }
  }

  async #runOnce(): Promise<void> {
    const { promise: interrupted, resolve: onEnd } = Promise.withResolvers<Interruption>();
    this.#interrupt = onEnd;
    const unwatch = this.#watchAddress();
    const options = { directory: this.#directory, saved: this.saved, onEnd };
    let run: SiteRun | undefined;
    let end: Interruption;
    try {
      run = await SiteRun.start(this.#components, options);
      this.#run = run;
      this.#problem = undefined;
      this.#components.logger.info({ addresses: run.view().addresses }, 'the witness is up');
      this.#started.resolve();
      end = await interrupted;
      if (end.kind === 'failed') throw end.error;
      if (end.kind === 'removed') await this.#end(REMOVED);
      if (end.kind === 'refused') await this.#end(`${end.why}; ${rejoinRemedy(this.id)}`);
    } finally {
      unwatch();
      this.#run = undefined;
      await run?.stop();
    }
    if (end.kind !== 'removed') return;
    await removeTree(sitePaths(this.#directory).log);
  }

  async #end(why: string): Promise<void> {
    this.#components.logger.warn({ why }, 'a site has ended');
    await this.saved.save({ ended: why });
    await this.#pause(FAREWELL_MS);
  }

  /**
   * Restarts the site when the machine's address changes. An explicitly set advertise address is
   * not watched: it may belong to no interface, and never changes.
   */
  #watchAddress(): () => void {
    if (this.saved.file.settings.advertiseAddress !== undefined) return () => {};
    // A witness does not subscribe to the kernel's link events, so the watch relies on its timer.
    const components = { clock: this.#components.clock, links: new EventEmitter() };
    const onMoved = () => this.#interrupt({ kind: 'restart' });
    return watchAddress(components, defaultAdvertiseAddress(), onMoved);
  }

  async #pause(delayMs: number): Promise<void> {
    if (this.#isStopped) return;
    const { promise, resolve } = Promise.withResolvers<unknown>();
    this.#interrupt = resolve;
    const timer = this.#components.clock.after(delayMs, () => resolve(undefined));
    await promise;
    timer.cancel();
  }
}
