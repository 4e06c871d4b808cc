/** A copy of scripts/skein, with a program that prints the flags of Node. */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { launcherRuntime } from '../../scripts/lib/launcher.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { testdir } from '../support/testdir.ts';

const LAUNCHER = await readFile(new URL('../../scripts/skein', import.meta.url), 'utf8');
/** Prints Node's flags, and the size from which the allocator maps a buffer by itself. */
const PRINT_SETTINGS =
  "console.log(...process.execArgv, process.env.MALLOC_MMAP_THRESHOLD_ ?? '');";

/** Without `totalKib` the machine has no /proc/meminfo. */
async function flagsOn(t: Test, totalKib?: number, command = 'up'): Promise<string> {
  const root = testdir(t, {
    scripts: { skein: LAUNCHER.replaceAll('/proc/meminfo', '"$root/meminfo"') },
    lib: { 'cli-main.js': PRINT_SETTINGS },
    node_modules: { 'node-linux-any': { bin: { node: t.fixture('symlink', process.execPath) } } },
    ...(totalKib && { meminfo: `MemTotal:       ${totalKib} kB\nMemFree:           1000 kB\n` }),
  });
  const env = { PATH: process.env['PATH'], HOME: root };
  return (await runCommand('sh', [`${root}/scripts/skein`, command], { env })).trim();
}

const ordinary = (await launcherRuntime()).flags.join(' ');
const small = `${ordinary.replace(/^--max-semi-space-size=\d+/, '--optimize-for-size')} 16384`;

for (const [machine, totalKib, flags] of [
  ['a board of 512 MB', 501_760, small],
  ['a machine of 1 GiB', 1_048_576, small],
  ['a larger machine', 1_048_577, ordinary],
  ['a machine of unknown size', undefined, ordinary],
] as const) {
  t.test(`launcher: ${machine} runs Node with ${flags}`, async (t) => {
    t.equal(await flagsOn(t, totalKib), flags);
  });
}

t.test('launcher: a short command gets only the flag for the heap', async (t) => {
  t.equal(await flagsOn(t, undefined, 'join'), ordinary);
  t.match(await flagsOn(t, undefined, 'status'), /^--max-semi-space-size=\d+$/);
});

t.test("launcher: scripts find a node's flags and settings in it", async (t) => {
  const { flags, env } = await launcherRuntime();
  t.match(flags.join(' '), /^--max-semi-space-size=\d+( --\S+)*$/);
  t.strictSame(Object.keys(env), ['MALLOC_ARENA_MAX', 'UV_THREADPOOL_SIZE']);
});
