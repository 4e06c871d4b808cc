/** Finds the console's built files: in the package, or in a build of the checkout's sources. */

import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { runCommand } from '../../lib/linux/command.ts';

export type BuiltFiles = {
  /** The files' paths below /ui/. Nothing else is served, so no request can name another file. */
  readonly names: ReadonlySet<string>;
  /** A file stays in memory once it was asked for, so that slow clients hold no descriptors. */
  read(name: string): Promise<Buffer>;
};

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const BUILD_DEADLINE_MS = 50_000;

/** Lists the files. A checkout is built by a child process; rejects with its output if that fails. */
export async function findBuiltFiles(): Promise<BuiltFiles> {
  const script = join(ROOT, 'scripts/main/build-console.ts');
  const folder = existsSync(script)
    ? (await runCommand(process.execPath, [script], { deadlineMs: BUILD_DEADLINE_MS })).trim()
    : join(ROOT, 'console');
  const contents = new Map<string, Promise<Buffer>>();
  return {
    names: new Set(await readdir(folder, { recursive: true })),
    read(name) {
      const content = contents.get(name) ?? readFile(join(folder, name));
      contents.set(name, content);
      content.catch(() => contents.delete(name));
      return content;
    },
  };
}
