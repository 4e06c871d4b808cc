/** A copy of scripts/skein, with a program that prints the flags of Node. */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { launcherRuntime } from '../../scripts/benchmarks/common/launcher.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { testdir } from '../support/testdir.ts';

const LAUNCHER = await readFile(new URL('../../scripts/skein', import.meta.url), 'utf8');

/** Without `totalKib` the machine has no /proc/meminfo. */
async function flagsOn(t: Test, totalKib?: number): Promise<string> {
  const root = testdir(t, {
    scripts: { skein: LAUNCHER.replaceAll('/proc/meminfo', '"$root/meminfo"') },
    lib: { 'cli-main.js': "console.log(process.execArgv.join(' '));" },
    node_modules: { 'node-linux-any': { bin: { node: t.fixture('symlink', process.execPath) } } },
    ...(totalKib && { meminfo: `MemTotal:       ${totalKib} kB\nMemFree:           1000 kB\n` }),
  });
  return (await runCommand('sh', [`${root}/scripts/skein`])).trim();
}

const ordinary = (await launcherRuntime()).flags.join(' ');

for (const [machine, totalKib, flags] of [
  ['a board of 512 MB', 501_760, '--optimize-for-size'],
  ['a machine of 1 GiB', 1_048_576, '--optimize-for-size'],
  ['a larger machine', 1_048_577, ordinary],
  ['a machine of unknown size', undefined, ordinary],
] as const) {
  t.test(`launcher: ${machine} runs Node with ${flags}`, async (t) => {
    t.equal(await flagsOn(t, totalKib), flags);
  });
}
