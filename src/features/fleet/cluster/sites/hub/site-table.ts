/** A hub's Sites, each with its SitePeer. All writes of a Site's status go through it. */

import type { ControllerContext } from '../../../../../../agents/cluster/common/controller.ts';
import { writeStatus } from '../../../../../../agents/common/writes.ts';
import { isConflict } from '../../../../../client/errors.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { KeyedMutex } from '../../../../../lib/keyed-mutex.ts';
import { type Fault, fits, type Section } from '../../../kinds/messages.ts';
import { SITES, type Site, type SiteStatus } from '../../../kinds/site.ts';
import { sitesOf } from '../../common/site-objects.ts';
import { recordHealth } from '../conditions.ts';
import { decideSiteStatus } from './decide-site.ts';
import { SitePeer } from './site-peer.ts';

/** A user's edit of the Site may come between a read and its write. */
const CONFLICTS_MAX = 3;
const REVOKED = 'the site was revoked';

export class SiteTable {
  /** The reports that the parts accept. */
  readonly sections = new Map<string, Section<unknown>>();
  readonly connectionListeners: ((site: string) => void)[] = [];
  listenProblem: string | undefined;
  readonly #context: ControllerContext;
  readonly #requeue: (site: string) => void;
  readonly #peers = new Map<string, SitePeer>();
  readonly #locks = new KeyedMutex();

  /** @param requeue asks for a later `write` of a site whose facts have changed. */
  constructor(context: ControllerContext, requeue: (site: string) => void) {
    this.#context = context;
    this.#requeue = requeue;
  }

  /** Undefined also for a Site that is being deleted. */
  site(name: string): Site | undefined {
    const site = sitesOf(this.#context.client).get({ name });
    return site?.metadata.deletionTimestamp === undefined ? site : undefined;
  }

  /** Undefined unless the Site exists. */
  peer(name: string): SitePeer | undefined {
    if (!this.#peers.has(name) && this.site(name) !== undefined) {
      const onConnection = (): void => this.#notify(name);
      const onFacts = (): void => this.#requeue(name);
      this.#peers.set(name, new SitePeer(this.#context, { onFacts, onConnection }));
    }
    return this.#peers.get(name);
  }

  /** Cuts a site off, and drops its assignments. */
  forget(name: string): void {
    const peer = this.#peers.get(name);
    this.#peers.delete(name);
    peer?.disconnect(REVOKED);
  }

  /** Runs `work` while no other work on this site does. */
  async locked<T>(name: string, work: () => Promise<T>): Promise<T> {
    const release = await this.#locks.take(name, this.#context.signal);
    return work().finally(release);
  }

  /**
   * Stores the changed status with current conditions, unless it is as before. The caller holds the
   * lock. Resolves with the time after which the conditions will change by themselves.
   */
  async write(name: string, change = (status: SiteStatus): SiteStatus => status): Promise<number> {
    const { client, events } = this.#context;
    const peer = this.peer(name);
    for (let conflicts = 0; ; conflicts++) {
      const site = this.site(name);
      if (!site || !peer || peer !== this.peer(name)) throw new SkeinError('not-admitted', REVOKED);
      const changed = change(site.status ?? {});
      const facts = {
        ...peer.facts,
        reported: this.#faultIn(changed),
        listenProblem: this.listenProblem,
      };
      const { status, againMs } = decideSiteStatus({ ...site, status: changed }, facts);
      try {
        if (await writeStatus(client, SITES.name, site, status))
          recordHealth(events, site, status.conditions);
        return againMs;
      } catch (error) {
        if (!isConflict(error) || conflicts >= CONFLICTS_MAX) throw error;
      }
    }
  }

  /**
   * Calls the connection listeners, and logs their errors. Nothing awaits the end of a connection,
   * so an error that escaped would be an unhandled rejection and end the process.
   */
  #notify(site: string): void {
    if (this.#context.signal.aborted) return;
    for (const listener of this.connectionListeners) {
      try {
        listener(site);
      } catch (error) {
        this.#context.logger.error({ error, site }, 'a listener for connections threw');
      }
    }
  }

  #faultIn(status: Readonly<Record<string, unknown>>): Fault | undefined {
    for (const section of this.sections.values()) {
      const value = status[section.name];
      const fault =
        value !== undefined && section.fault && fits(section.schema, value) && section.fault(value);
      if (fault) return fault;
    }
    return undefined;
  }
}
