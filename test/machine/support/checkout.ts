/** Lets a guest run the TypeScript of this checkout and of releases, without installing a package. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { installRelease, type ReleaseName } from '../../e2e/support/releases.ts';
import { GUEST_DEADLINE_MS, type Guest } from './guest.ts';

/**
 * The start of a command in a guest of user-mode Linux. The path of a file of the checkout follows.
 * The source of a release is in /host/<its name>.
 */
export const NODE =
  'mountpoint -q /host || mount --mkdir -t hostfs -o ro none /host; cd /host/main; /opt/node';

const ROOT = join(import.meta.dirname, '../../..');
const SOURCE = ['package.json', 'agents', 'raft', 'scripts', 'src', 'test'];

/** Call it once, while the guest runs. The files outlast its power cuts. */
export async function shareCheckout(guest: Guest, releases: readonly ReleaseName[]): Promise<void> {
  await share(ROOT, `${guest.plan.dir}/guest/main`);
  for (const name of releases) {
    const { program } = await installRelease(name);
    await share(join(program, '../../..'), `${guest.plan.dir}/guest/${name}`);
  }
  await guest.put(process.execPath, '/opt/node');
  await guest.run('chmod +x /opt/node; sync');
}

/** Makes hard links if both folders are on one file system, and copies otherwise. */
async function share(from: string, to: string): Promise<void> {
  const modules = (await readdir(`${from}/node_modules`)).filter((name) => !name.startsWith('.'));
  const script = `cd "$1"; to=$2; shift 2; mkdir -p "$to"
    cp -a --parents --link "$@" "$to" 2> /dev/null || cp -a --parents --no-clobber "$@" "$to"`;
  const paths = [...SOURCE, ...modules.map((name) => `node_modules/${name}`)];
  await runCommand('sh', ['-ec', script, 'sh', from, to, ...paths], {
    deadlineMs: GUEST_DEADLINE_MS,
  });
}
