/** The ingress proxy: keeps a HAProxy and its files at the wanted state. See README.md. */

import { join } from 'node:path';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { runYielding, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Daemon } from '../../common/daemon.ts';
import type { IngressProxy, ProxyState, SyncResult } from '../proxy-state.ts';
import { readScripts } from '../rules/index.ts';
import { deleteServer } from './commands.ts';
import { FileStore } from './file-store.ts';
import { Grace } from './grace.ts';
import { Master, type Worker } from './master.ts';
import {
  ADMIN_SOCKET,
  CONFIG_FILE,
  FALLBACK_CERTIFICATE,
  TRIAL_LIST,
  textOf,
  WORKER_USER,
} from './names.ts';
import { type Compiled, compile, GRACE_MS, type Image, imageOf, render } from './render.ts';
import { RuntimeApi } from './runtime-api.ts';
import { CertificateTrials, screenPorts } from './screening.ts';
import { selfSignedPem } from './self-signed.ts';
import { lacksSpares } from './slots.ts';
import { drainingServers, metricsText, SHOW_PROXIES, SHOW_SERVERS } from './statistics.ts';
import { planUpdate } from './update-plan.ts';

export { HAPROXY } from './master.ts';

export type HaproxyComponents = {
  readonly daemon: Daemon;
  readonly clock: Clock;
  readonly log: Logger;
};

export type HaproxyOptions = {
  /** The file of the access log; undefined for none. A change restarts HAProxy. */
  readonly accessLog: string | undefined;
};

type Wanted = Pick<ProxyState, 'addresses' | 'listeners'>;

const CANDIDATE_FILE = 'candidate.cfg';
/**
 * After this time without a change, HAProxy may be reloaded to renew the spare slots: the reload is
 * then unlikely to delay another change.
 */
const QUIET_MS = 5000;
const NOTHING: ProxyState = { addresses: [], listeners: [], endpointsOf: () => [] };

export class Haproxy implements IngressProxy {
  readonly #components: HaproxyComponents;
  readonly #hasAccessLog: boolean;
  readonly #master: Master;
  readonly #store: FileStore;
  readonly #grace: Grace;
  #trials = new CertificateTrials();
  #scripts: ReadonlyMap<string, string> | undefined;
  /** The state that the files on disk hold; undefined if they must be read again. */
  #image: Image | undefined;
  #last: (Wanted & { readonly compiled: Compiled }) | undefined;
  #changedAtMs = 0;
  #uid: number | undefined;
  /** The time of the last `#deleteDrained`, and the servers that were draining then. */
  #draining = { atMs: Number.NEGATIVE_INFINITY, servers: new Set<string>() };

  constructor(components: HaproxyComponents, { accessLog }: HaproxyOptions) {
    this.#components = components;
    this.#hasAccessLog = accessLog !== undefined;
    this.#master = new Master(components.daemon, accessLog);
    this.#store = new FileStore(components.daemon.directory);
    this.#grace = new Grace(components.clock);
  }

  get isRunning(): boolean {
    return this.#components.daemon.pid() !== undefined;
  }

  get uid(): number | undefined {
    return this.#uid;
  }

  /** Also frees the things whose grace has passed and renews spare slots, so it should be repeated now and then. */
  async sync(state: ProxyState): Promise<SyncResult> {
    try {
      const { clock } = this.#components;
      const before = this.#image;
      const result = await this.#sync(state, false);
      if (this.#image !== before) this.#changedAtMs = clock.monotonicMs();
      const isQuiet = clock.monotonicMs() - this.#changedAtMs >= QUIET_MS;
      const renews = isQuiet && lacksSpares(this.#image?.layout.slots ?? []);
      return renews ? await this.#sync(state, true) : result;
    } catch (error) {
      this.#image = this.#last = undefined;
      throw error;
    }
  }

  async remove(): Promise<void> {
    this.#image = this.#last = undefined;
    this.#trials = new CertificateTrials();
    await this.#components.daemon.stop();
  }

  async metrics(): Promise<string> {
    const { daemon } = this.#components;
    const slots = this.#image?.layout.slots;
    if (slots === undefined) return '';
    using api = await RuntimeApi.open(join(daemon.directory, ADMIN_SOCKET));
    const [proxies, info] = [await api.ask(SHOW_PROXIES), await api.ask('show info')];
    const reloads = await this.#master.reloads();
    return this.#run(metricsText({ proxies, info, reloads }, slots));
  }

  async #sync(state: ProxyState, mustReload: boolean): Promise<SyncResult> {
    using worker = await this.#start();
    this.#uid ??= Number(await runCommand('id', ['--user', WORKER_USER]));
    const before = await this.#read();
    await this.#deleteDrained(worker);
    const ports = await screenPorts(state, before.layout);
    const { listeners } = ports;
    const unfit = await this.#trials.screen(listeners, worker.api, before.files);
    const isInSync = this.#store.isInSync(worker.pid);
    const compiled = await this.#compile({ ...state, listeners }, before, mustReload || !isInSync);
    const after = await this.#render(compiled, state, before);
    if (compiled.needsReload) await this.#reload(before, after);
    else await this.#update(worker, before, after);
    this.#image = after;
    const { addresses } = state;
    this.#last = { addresses, listeners, compiled: { ...compiled, needsReload: false } };
    const refused = [...ports.refused, ...unfit, ...compiled.refused];
    return { ports: after.layout.ports, refused };
  }

  /**
   * Starts or adopts HAProxy. If it cannot start from the existing files, it is started with an
   * empty configuration, because new certificates can only be tried on a running HAProxy.
   */
  async #start(): Promise<Worker> {
    if (!this.isRunning) this.#image = this.#last = undefined;
    const known = await this.#read();
    const running = known.files.has(CONFIG_FILE) ? await this.#master.start() : undefined;
    if (running !== undefined) return running;
    await this.remove();
    const none = await this.#read();
    const empty = await this.#render(await this.#compile(NOTHING, none, true), NOTHING, none);
    await this.#run(this.#store.save(none.files, empty.files));
    this.#image = empty;
    const started = await this.#master.start();
    if (started === undefined) throw this.#master.failure('does not start');
    return started;
  }

  async #read(): Promise<Image> {
    this.#image ??= imageOf(await this.#run(this.#store.open()));
    return this.#image;
  }

  async #compile(wanted: Wanted, before: Image, mustReload: boolean): Promise<Compiled> {
    const last = this.#last;
    const isSame =
      last?.listeners === wanted.listeners && `${last.addresses}` === `${wanted.addresses}`;
    if (isSame && !mustReload) return last.compiled;
    this.#scripts ??= await readScripts();
    const steps = compile(wanted, {
      before: before.layout,
      earlierMaps: last?.compiled.maps,
      mustReload,
      hasAccessLog: this.#hasAccessLog,
      scripts: this.#scripts,
      fallback: textOf(before.files, FALLBACK_CERTIFICATE) || (await selfSignedPem()),
      isUsable: (certificate) => this.#trials.isUsable(certificate),
    });
    return this.#run(steps);
  }

  #render(compiled: Compiled, state: ProxyState, before: Image): Promise<Image> {
    const steps = render(compiled, {
      before,
      grace: this.#grace,
      isRepeat: compiled === this.#last?.compiled,
      endpointsOf: (backend) => state.endpointsOf(backend),
    });
    return this.#run(steps);
  }

  /** The files come first, so that a HAProxy that restarts at any moment misses no change. */
  async #update(worker: Worker, before: Image, after: Image): Promise<void> {
    if (after === before) return;
    const commands = await this.#run(planUpdate(before, after));
    await this.#run(this.#store.save(before.files, after.files));
    try {
      await worker.api.run(commands);
    } catch (error) {
      this.#components.log.info({ reason: messageOf(error) }, 'reloading HAProxy after a command');
      return this.#reload(before, after);
    }
    this.#store.markInSync(worker.pid);
  }

  async #reload(before: Image, after: Image): Promise<void> {
    // Check the configuration without its certificates. They have already been tried, and loading
    // them would take most of the check's time.
    const candidate = textOf(after.files, CONFIG_FILE).replace(/(?<=crt-list )\S+/g, TRIAL_LIST);
    try {
      await this.#run(this.#store.saveParts(before.files, after.files));
      this.#store.write(CANDIDATE_FILE, candidate);
      await this.#master.check(CANDIDATE_FILE);
      await this.#run(this.#store.saveConfiguration(before.files, after.files));
      using worker = await this.#master.reload();
      this.#store.markInSync(worker.pid);
    } catch (error) {
      await this.#run(this.#store.save(after.files, before.files));
      throw error;
    }
  }

  /**
   * Deletes the servers that were also draining at the previous check, at least GRACE_MS ago.
   * Deleting earlier is not safe: HAProxy 2.6 overlooks some references to a server, which end only
   * with the clients' idle connections.
   */
  async #deleteDrained({ api }: Worker): Promise<void> {
    const { clock } = this.#components;
    const { atMs, servers: earlier } = this.#draining;
    if (clock.monotonicMs() - atMs < GRACE_MS) return;
    const servers = await this.#run(drainingServers(await api.ask(SHOW_SERVERS)));
    this.#draining = { atMs: clock.monotonicMs(), servers: new Set(servers) };
    await api.run(servers.filter((server) => earlier.has(server)).map(deleteServer));
  }

  #run<T>(steps: Steps<T>): Promise<T> {
    return runYielding(steps, this.#components.clock);
  }
}
