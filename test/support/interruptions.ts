/** The files that a process leaves if it is killed between any two of its changes to them. */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import type { Test } from 'tap';
import { scratch } from './data-dir.ts';

const CHANGES = ['mkdir', 'open', 'writeFile', 'rename', 'rm', 'rmdir', 'unlink'] as const;

export type Interruption = {
  /** The last call that was completed, for messages. */
  readonly after: string;
  /** A copy of the directory at that moment. */
  readonly root: string;
};

/**
 * Runs `work`, and copies `root` after each call of node:fs/promises that changed the names or sizes
 * below it.
 */
export async function interruptionsOf(
  t: Test,
  root: string,
  work: () => Promise<unknown>,
): Promise<Interruption[]> {
  const copies = await scratch(t);
  const found: Interruption[] = [];
  let listed = listingOf(root);
  const copyIfChanged = (after: string): void => {
    const listing = listingOf(root);
    if (listing === listed) return;
    listed = listing;
    const copy = `${copies}/${found.length}`;
    fs.cpSync(root, copy, { recursive: true });
    found.push({ after, root: copy });
  };
  const originals = Object.fromEntries(CHANGES.map((name) => [name, fs.promises[name]]));
  // One call at a time: no name may change while the directory is copied.
  let previous: Promise<unknown> = Promise.resolve();
  for (const name of CHANGES) {
    const original = fs.promises[name];
    const observed = (path: string, ...args: unknown[]): unknown => {
      // Node's own modules that are loaded meanwhile, such as that of `cp`, keep this function.
      if (fs.promises[name] !== observed)
        return Reflect.apply(original, undefined, [path, ...args]);
      const call = previous.then(async () => {
        const result: unknown = await Reflect.apply(original, undefined, [path, ...args]);
        copyIfChanged(`${name} ${String(path).replace(root, '.')}`);
        return result;
      });
      previous = call.catch(() => {});
      return call;
    };
    Object.assign(fs.promises, { [name]: observed });
  }
  syncBuiltinESMExports();
  try {
    await work();
  } finally {
    Object.assign(fs.promises, originals);
    syncBuiltinESMExports();
  }
  if (found.length === 0) throw new Error(`no change below ${root} was seen`);
  return found;
}

function listingOf(root: string): string {
  const names = fs.readdirSync(root, { recursive: true, encoding: 'utf8' }).sort();
  return names.map((name) => `${name} ${fs.statSync(`${root}/${name}`).size}`).join('\n');
}
