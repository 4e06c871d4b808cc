/** A process that keeps swapping a directory and a symlink, like a hostile container. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';

/** The exchange is atomic, so both names always exist. */
const SCRIPT = `
const koffi = require('koffi');
const exchange = koffi.load('libc.so.6').func('int renameat2(int, str, int, str, unsigned int)');
const [one, other] = process.argv.slice(1);
process.send('ready');
while (exchange(-100, one, -100, other, 2) === 0);
throw new Error('renameat2 failed');
`;

/** Swaps the directory `name` in `directory` with the link `.link` beside it until the test ends. */
export async function startSwapper(t: Test, directory: string, name: string): Promise<void> {
  const paths = [`${directory}/${name}`, `${directory}/.link`];
  const child = spawn(process.execPath, ['-e', SCRIPT, ...paths], {
    cwd: fileURLToPath(new URL('../../../../..', import.meta.url)),
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  t.teardown(async () => {
    child.kill('SIGKILL');
    if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
  });
  await once(child, 'message');
}
