/**
 * Finds the state that a test file leaves behind in a warm process (worker.ts), which later files
 * share: changed globals and open handles.
 */

import fs from 'node:fs';

/** Values by their names, such as `Date.now` or `process.env.HOME`. */
export type Globals = ReadonlyMap<string, unknown>;

const WATCHED = {
  globalThis,
  Date,
  Math,
  JSON,
  Promise,
  console,
  performance,
  fs,
  'fs.promises': fs.promises,
  'Object.prototype': Object.prototype,
  'Array.prototype': Array.prototype,
  'process.env': process.env,
};

/** Node defines many globals on first use, and libraries add theirs when they are loaded. */
const MAY_BE_ADDED = /^(globalThis|fs)\./;

/** The current values of the globals that tests are tempted to replace. Calls no getter. */
export function snapshotGlobals(): Globals {
  const globals = new Map<string, unknown>([
    ['process.cwd()', process.cwd()],
    ['the number of uncaughtException listeners', process.listenerCount('uncaughtException')],
    ['the number of unhandledRejection listeners', process.listenerCount('unhandledRejection')],
  ]);
  for (const [owner, object] of Object.entries(WATCHED)) {
    for (const [key, property] of Object.entries(Object.getOwnPropertyDescriptors(object))) {
      if ('value' in property) globals.set(`${owner}.${key}`, property.value);
    }
  }
  return globals;
}

/** The names of the globals that were replaced, deleted or added since `before`. */
export function changesSince(before: Globals): string[] {
  const now = snapshotGlobals();
  const added = [...now.keys()].filter((name) => !before.has(name) && !MAY_BE_ADDED.test(name));
  const changed = [...before.keys()].filter((name) => !Object.is(before.get(name), now.get(name)));
  return [...changed, ...added];
}

/** Counts sockets, child processes, file watchers and threads, also those that do not hold the event loop. */
export function countHandles(): number {
  // Without this option, the report would do a reverse DNS lookup for every socket's peer.
  Object.assign(process.report, { excludeNetwork: true });
  const { libuv, workers } = process.report.getReport() as {
    libuv: { type: string; is_active: boolean }[];
    workers: unknown[];
  };
  const open = libuv.filter((it) => it.is_active && /^(tcp|udp|process|fs_)/.test(it.type));
  return open.length + workers.length;
}
