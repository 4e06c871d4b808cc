/** Watches `plugins_registry` and keeps each plugin registered while its socket exists. */

import { once } from 'node:events';
import { type FSWatcher, watch } from 'node:fs';
import { lstat, mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from '../../../../src/lib/async.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { entropyRandom } from '../../../../src/lib/random.ts';
import type { PluginHandlers } from './plugin.ts';

export type PluginWatcherDeps = {
  readonly handlers: PluginHandlers;
  readonly clock: Clock;
  readonly log: Logger;
  /** Stops the watcher. */
  readonly signal: AbortSignal;
};

type Socket = {
  /** Inode and mtime, which tell a new socket from an earlier one at the same path. */
  readonly identity: string;
  readonly removed: AbortController;
  /** Resolves after the socket's plugin has been deregistered. */
  readonly ended: Promise<void>;
};

/** These must exist in advance: drivers' manifests mount them with `type: Directory`. */
export const PLUGIN_DIRECTORIES = [
  'plugins_registry',
  'plugins',
  'device-plugins',
  'pods',
] as const;

const BACKOFF = { initialMs: 100, maxMs: 120_000 };
const RESCAN_AFTER_ERROR_MS = 60_000;

/**
 * Creates the directories below `kubeletDir` and starts watching. Resolves after the first scan,
 * before any registration. Never rejects: a node without the directory runs without plugins.
 */
export function watchPlugins(deps: PluginWatcherDeps, kubeletDir: string): Promise<void> {
  return new PluginWatcher(deps, kubeletDir).rescan();
}

class PluginWatcher {
  readonly #deps: PluginWatcherDeps;
  readonly #root: string;
  readonly #sockets = new Map<string, Socket>();
  readonly #watchers: FSWatcher[] = [];
  #scans: Promise<void> = Promise.resolve();
  #isScanQueued = false;

  constructor(deps: PluginWatcherDeps, root: string) {
    this.#deps = deps;
    this.#root = root;
  }

  /** Scans once more, after the scan in progress. */
  rescan(): Promise<void> {
    const { clock, log, signal } = this.#deps;
    if (this.#isScanQueued) return this.#scans;
    this.#isScanQueued = true;
    this.#scans = this.#scans.then(async () => {
      this.#isScanQueued = false;
      if (signal.aborted) return;
      await this.#scan().catch((error: unknown) => {
        log.warn({ error: messageOf(error) }, 'plugins cannot register: check --kubelet-dir');
        clock.after(RESCAN_AFTER_ERROR_MS, () => void this.rescan());
      });
    });
    return this.#scans;
  }

  async #scan(): Promise<void> {
    for (const watcher of this.#watchers.splice(0)) watcher.close();
    for (const name of PLUGIN_DIRECTORIES) {
      await mkdir(join(this.#root, name), { recursive: true, mode: 0o750 });
    }
    const found = new Map<string, string>();
    await this.#watchAndList(join(this.#root, 'plugins_registry'), found);
    for (const [path, socket] of this.#sockets) {
      if (found.get(path) === socket.identity) continue;
      this.#sockets.delete(path);
      socket.removed.abort();
      await socket.ended;
    }
    for (const [path, identity] of found) {
      if (this.#sockets.has(path)) continue;
      const removed = new AbortController();
      const ended = this.#keepRegistered(
        path,
        AbortSignal.any([removed.signal, this.#deps.signal]),
      );
      this.#sockets.set(path, { identity, removed, ended });
    }
  }

  /** The watch starts before the listing, so that no socket is missed. */
  async #watchAndList(directory: string, found: Map<string, string>): Promise<void> {
    const onChange = (): void => void this.rescan();
    const options = { persistent: false, signal: this.#deps.signal };
    this.#watchers.push(watch(directory, options, onChange).on('error', onChange));
    for (const name of await readdir(directory)) {
      if (name.startsWith('.')) continue;
      const path = join(directory, name);
      const stats = await lstat(path, { bigint: true }).catch(() => undefined);
      if (stats?.isSocket()) found.set(path, `${stats.ino} ${stats.mtimeNs}`);
      else if (stats?.isDirectory()) await this.#watchAndList(path, found);
    }
  }

  async #keepRegistered(socket: string, signal: AbortSignal): Promise<void> {
    const { handlers, clock, log } = this.#deps;
    let logged: string | undefined;
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        const { registerPlugin } = await import('./registration.ts');
        const { plugin, handler } = await registerPlugin(socket, handlers, signal);
        log.info({ plugin: plugin.name, socket }, 'plugin registered');
        if (!signal.aborted) await once(signal, 'abort');
        if (!this.#deps.signal.aborted) handler.deregister(plugin);
      } catch (cause) {
        if (signal.aborted) return;
        const error = messageOf(cause);
        if (error !== logged) log.warn({ socket, error }, 'plugin registration failed');
        logged = error;
        await sleep(backoffMs(attempt, BACKOFF, entropyRandom()), clock, signal).catch(() => {});
      }
    }
  }
}
