/**
 * The sites (clusters in which this witness votes) of one process: those in its data directory, and
 * those that are joining.
 */

import { randomBytes } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { createServer } from 'node:net';
import type { BlobRequest, OpenBlob } from '../contracts/blobs.ts';
import type { SiteReport } from '../control/witness-types.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { removeTree } from '../lib/linux/remove-tree.ts';
import { exists, ifMissing } from '../lib/missing-files.ts';
import type { JoinToken } from '../mesh/join-token.ts';
import { settingOf } from '../settings/config.ts';
import { refuseUnfittingHttps } from './https-settings.ts';
import { joinSite } from './join-site.ts';
import { Site } from './site.ts';
import {
  type GivenSettings,
  rejoinRemedy,
  SavedSite,
  type SiteSettings,
  sitePaths,
} from './site-file.ts';
import type { SiteComponents } from './site-run.ts';

type Join = {
  readonly tokenId: string;
  readonly settings: SiteSettings;
  readonly cancel: AbortController;
  report: SiteReport;
  /** Resolves when the join has to wait for `skein witness add`. */
  readonly waiting: Promise<void>;
  readonly done: Promise<SiteReport>;
};

const NO_SOURCES = { flags: {}, environment: {} };
const SITE_ID = /^[0-9a-f]{8}$/;
/** How many ports are tried for a new site, from the default one on. */
const PORTS_MAX = 1000;

export class Sites {
  readonly #components: SiteComponents;
  readonly #directory: string;
  readonly #sites = new Map<string, Site>();
  readonly #joins = new Map<string, Join>();
  /** The problems of sites whose `site.json` cannot be read. */
  readonly #unreadable = new Map<string, string>();
  /** Joins begin one at a time, so that two do not choose the same port. */
  #beginning: Promise<unknown> = Promise.resolve();

  constructor(components: SiteComponents, root: string) {
    this.#components = components;
    this.#directory = `${root}/sites`;
  }

  /** Starts all sites, with `given` saved in each. Rejects as `configure`. */
  async open(given: GivenSettings): Promise<void> {
    const ids = await readdir(this.#directory).catch(ifMissing([]));
    const found = new Map<string, SavedSite>();
    for (const id of ids.filter((name) => SITE_ID.test(name))) {
      const saved = await this.#read(id);
      if (saved !== undefined) found.set(id, saved);
    }
    refuseUnfitting(given, [...found.values()]);
    for (const [id, saved] of found) {
      if (Object.keys(given).length > 0) {
        await saved.save({ settings: { ...saved.file.settings, ...given } });
      }
      this.#sites.set(id, new Site(this.#components, this.#pathOf(id), saved));
    }
  }

  /** Changes the settings of all sites. Rejects with config-invalid if they cannot all have them. */
  async configure(given: GivenSettings): Promise<void> {
    const sites = [...this.#sites.values()];
    refuseUnfitting(
      given,
      sites.map(({ saved }) => saved),
    );
    for (const site of sites) await site.configure(given);
  }

  /** Reads a package from the replica that `source` names as `<site>/<peer id>`. */
  async openPackage(source: string, request: BlobRequest, signal: AbortSignal): Promise<OpenBlob> {
    const [id = '', peer = ''] = source.split('/');
    const run = this.#sites.get(id)?.run;
    if (run === undefined) throw new SkeinError('peer-unreachable', 'the site is not running');
    return run.openPackage(peer, request, signal);
  }

  list(): SiteReport[] {
    return [
      ...[...this.#sites.values()].map((site) => site.report()),
      ...[...this.#joins.values()].map(({ report }) => report),
      ...[...this.#unreadable].map(([id, problem]) => ({ id, state: 'failing', problem }) as const),
    ];
  }

  /**
   * Joins the cluster of `token`. Resolves when that is done, or has to wait for `skein witness add`;
   * at once if the token was used here before.
   */
  async join(token: JoinToken, given: GivenSettings): Promise<SiteReport & { known?: true }> {
    const site = [...this.#sites.values()].find(({ saved }) => saved.file.tokenId === token.id);
    if (site !== undefined) {
      await site.started;
      return { ...site.report(), known: true };
    }
    const begun = this.#beginning.then(() => this.#beginJoin(token, given));
    this.#beginning = begun.catch(() => {});
    const join = await begun;
    return Promise.race([join.done, join.waiting.then(() => join.report)]);
  }

  /** Resolves when the join of site `id` is done, and rejects as that does. */
  async joined(id: string): Promise<SiteReport> {
    return this.#joins.get(id)?.done ?? this.#find(id);
  }

  /** Leaves the cluster of a site, unless `force`, and deletes its files. */
  async leave(name: string, force: boolean): Promise<SiteReport> {
    const report = this.#find(name);
    const { id, state } = report;
    const site = this.#sites.get(id);
    if (!force && state !== 'ended' && !this.#joins.has(id)) {
      const leaving = site?.leave() ?? Promise.reject(new Error('its files cannot be read'));
      await leaving.catch((cause: unknown) => {
        const text = `site ${id} cannot leave its cluster: ${messageOf(cause)}. If the cluster is gone, or has removed this witness, add --force`;
        throw new SkeinError('config-invalid', text, { cause });
      });
    }
    await this.#delete(id);
    return report;
  }

  async stop(): Promise<void> {
    await this.#beginning;
    await Promise.all([...this.#joins.keys()].map((id) => this.#cancelJoin(id)));
    await Promise.all([...this.#sites.values()].map((site) => site.stop()));
  }

  #pathOf(id: string): string {
    return `${this.#directory}/${id}`;
  }

  async #read(id: string): Promise<SavedSite | undefined> {
    const { file, log } = sitePaths(this.#pathOf(id));
    if (!(await exists(file)) && !(await exists(log))) {
      // A join was interrupted.
      await this.#delete(id);
      return undefined;
    }
    return SavedSite.read(this.#pathOf(id)).catch((error: unknown) => {
      const problem = `${messageOf(error)}; ${rejoinRemedy(id)}`;
      this.#components.logger.error({ site: id, problem }, 'a site has failed');
      this.#unreadable.set(id, problem);
      return undefined;
    });
  }

  #find(name: string): SiteReport {
    const found = this.list().filter(({ id, clusterId }) => name === id || name === clusterId);
    if (found[0] !== undefined && found.length === 1) return found[0];
    const problem = found.length === 0 ? 'there is no site' : 'several sites are of cluster';
    throw new SkeinError('config-invalid', `${problem} "${name}"; see: skein witness list`);
  }

  async #beginJoin(token: JoinToken, given: GivenSettings): Promise<Join> {
    const pending = [...this.#joins.values()].find(({ tokenId }) => tokenId === token.id);
    if (pending !== undefined) return pending;
    const settings: SiteSettings = {
      ...given,
      nodeName: given.nodeName ?? settingOf('nodeName', NO_SOURCES),
      meshPort: await this.#choosePort(given.meshPort, given.httpsPort),
    };
    const saved = [...this.#sites.values()].map((site) => site.saved);
    const joiningSettings = [...this.#joins.values()].map((join) => join.settings);
    refuseUnfittingHttps([...settingsInUse(saved), ...joiningSettings, settings]);
    const { nodeName: node, meshPort: port, httpsPort } = settings;
    const id = randomBytes(4).toString('hex');
    const cancel = new AbortController();
    const waiting = Promise.withResolvers<void>();
    const joining = joinSite(this.#components, {
      directory: this.#pathOf(id),
      token,
      settings,
      signal: cancel.signal,
      onListening: (own) => {
        join.report = { ...join.report, ...own };
      },
      onUnreachable: (problem) => {
        join.report = { ...join.report, state: 'waiting', problem };
        waiting.resolve();
      },
    });
    const join: Join = {
      tokenId: token.id,
      settings,
      cancel,
      waiting: waiting.promise,
      report: { id, state: 'joining', node, port, ...(httpsPort ? { httpsPort } : {}) },
      done: joining.finally(() => this.#joins.delete(id)).then((saved) => this.#adopt(id, saved)),
    };
    // Log a failure here, because the command that began the join may have exited by then.
    join.done.catch((error: unknown) => {
      this.#components.logger.warn({ site: id, error: messageOf(error) }, 'a join has failed');
    });
    this.#joins.set(id, join);
    return join;
  }

  async #adopt(id: string, saved: SavedSite): Promise<SiteReport> {
    const site = new Site(this.#components, this.#pathOf(id), saved);
    this.#sites.set(id, site);
    for (const { id: former, clusterId, state } of this.list()) {
      if (state === 'ended' && clusterId === saved.file.clusterId) await this.#delete(former);
    }
    await site.started;
    return site.report();
  }

  async #choosePort(wanted: number | undefined, httpsPort: number | undefined): Promise<number> {
    const holderOf = (port: number) =>
      this.list().find((site) => site.port === port && site.state !== 'ended');
    if (wanted !== undefined) {
      const holder = holderOf(wanted);
      if (holder === undefined) return wanted;
      const text = `--mesh-port: site ${holder.id} has port ${wanted}; each site needs its own`;
      throw new SkeinError('config-invalid', text);
    }
    const first = settingOf('meshPort', NO_SOURCES);
    for (let port = first; port < first + PORTS_MAX; port++) {
      if (port !== httpsPort && holderOf(port) === undefined && (await isFree(port))) return port;
    }
    throw new SkeinError('config-invalid', '--mesh-port: no port is free; name one');
  }

  async #cancelJoin(id: string): Promise<void> {
    const join = this.#joins.get(id);
    join?.cancel.abort(new SkeinError('aborted', 'the join was given up'));
    await join?.done.catch(() => {});
  }

  async #delete(id: string): Promise<void> {
    await this.#cancelJoin(id);
    await this.#sites.get(id)?.stop();
    // Delete the log first. If a crash then leaves `site.json` without its log, the site cannot
    // start again.
    await removeTree(sitePaths(this.#pathOf(id)).log);
    await removeTree(this.#pathOf(id));
    this.#sites.delete(id);
    this.#unreadable.delete(id);
  }
}

const settingsInUse = (all: readonly SavedSite[]): SiteSettings[] =>
  all.flatMap(({ file }) => (file.ended === undefined ? [file.settings] : []));

function refuseUnfitting(given: GivenSettings, all: readonly SavedSite[]): void {
  const sites = settingsInUse(all);
  const refuse = (text: string): never => {
    throw new SkeinError('config-invalid', text);
  };
  if (sites.length === 0 && Object.keys(given).length > 0) {
    refuse('this witness has no site yet; give these settings to skein join --witness');
  }
  const renamed = sites.find(({ nodeName }) => nodeName !== (given.nodeName ?? nodeName));
  if (renamed) refuse(`--node-name: this witness joined as "${renamed.nodeName}", which is fixed`);
  if (given.meshPort !== undefined && sites.length > 1) {
    refuse(`--mesh-port: this witness has ${sites.length} sites, and each keeps its own port`);
  }
  refuseUnfittingHttps(sites.map((settings) => ({ ...settings, ...given })));
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '0.0.0.0', () => server.close(() => resolve(true)));
  });
}
