/** Finds another node when the present one is gone. The page itself stays as it is. */

import { signal } from '@preact/signals';
import type { ConsoleServer } from '../../contracts/console-session.ts';
import { home, metaContent, server, settings } from './state.ts';

const PROBE_MS = 2500;
/** The current server may only have been slow, so it is probed this long before the others. */
const HEAD_START_MS = 300;
const SEARCH_PAUSE_MS = 1000;
/** Delays the preloading of scripts, so that it does not compete with loading the first view. */
const PRELOAD_AFTER_MS = 1500;

/** The server that the console most recently failed over from. */
export const left = signal<ConsoleServer | undefined>(undefined);

/** The servers besides the present one. */
export const otherServers = (): ConsoleServer[] =>
  [home, ...settings.servers.filter((one) => one !== home)].filter(
    ({ origin }) => origin !== server.value.origin,
  );

let connection = new AbortController();
let search: Promise<void> | undefined;

/** Aborts when the current server is given up. Its requests might otherwise hang for minutes. */
export const connectionSignal = (): AbortSignal => connection.signal;

/** Resolves when a server answers: the present one, or another that has replaced it. */
export function findServer(): Promise<void> {
  search ??= searchServers().finally(() => {
    search = undefined;
  });
  return search;
}

/**
 * Preloads the lazily imported scripts, so that the editor, terminal and plots still open after the
 * node that serves their code is gone.
 */
export function preloadScriptsSoon(): void {
  setTimeout(preloadScripts, PRELOAD_AFTER_MS);
}

async function searchServers(): Promise<void> {
  const before = server.peek();
  for (;;) {
    const present = probe(before);
    const isAlive = await Promise.race([present.catch(() => {}), pause(HEAD_START_MS)]);
    const found =
      isAlive ?? (await Promise.any([present, ...otherServers().map(probe)]).catch(() => {}));
    if (found?.origin === before.origin && server.peek().state === 'connected') return;
    if (found !== undefined && found.origin !== before.origin) left.value = before;
    if (found !== undefined || server.peek().state === 'connected') {
      const abandoned = connection;
      connection = new AbortController();
      server.value = { ...(found ?? before), state: found ? 'connected' : 'searching' };
      abandoned.abort(new TypeError(`${before.node} does not answer`));
    }
    if (found !== undefined) return;
    await pause(SEARCH_PAUSE_MS);
  }
}

/**
 * Resolves if the server answers. Also rejects if the browser does not trust its certificate, or if
 * it serves no console and so sends no CORS headers.
 */
async function probe(candidate: ConsoleServer): Promise<ConsoleServer> {
  const response = await fetch(`${candidate.origin}/version`, {
    credentials: 'omit',
    cache: 'no-store',
    signal: AbortSignal.timeout(PROBE_MS),
  });
  await response.arrayBuffer();
  if (!response.ok) throw new Error(`${candidate.node} answered ${response.status}`);
  return candidate;
}

function preloadScripts(): void {
  for (const href of metaContent('lazy-scripts').split(' ').filter(Boolean)) {
    const link = Object.assign(document.createElement('link'), { rel: 'modulepreload', href });
    document.head.append(link);
  }
}

const pause = (ms: number) => new Promise<undefined>((resolve) => setTimeout(resolve, ms));
