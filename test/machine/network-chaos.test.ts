/** The system test of NetworkChaos on a kernel that has netem, with this checkout's files. */

import { join } from 'node:path';
import t from 'tap';
import { runCommand } from '../../src/lib/linux/command.ts';
import { TestCluster } from '../e2e/support/cluster.ts';
import { Guest } from './support/guest.ts';

const LAB = 't-netem';
const ROOT = join(import.meta.dirname, '../..');
const SUITE = 'test/features/chaos/node/injectors/network.system.test.ts';
const FILES = ['package.json', 'node_modules', 'raft', 'src', 'agents', 'test'];

await TestCluster.start(t, { name: LAB, nodes: 1, images: false });
const guest = await Guest.add(LAB);
await guest.powerOn();
// The guest can mount this folder, which its kernel empties at the boot.
const shared = `${guest.plan.dir}/guest`;
await runCommand('cp', ['-aL', process.execPath, shared]);
const copy = (...flags: string[]) =>
  runCommand('cp', [...flags, ...FILES.map((name) => join(ROOT, name)), shared], {
    deadlineMs: 600_000,
  });
// Hard links need the same file system.
await copy('-a', '--link').catch(() => copy('-a'));

await t.test(
  'netem: NetworkChaos has the same effects as with the delay line',
  { timeout: 0 },
  async (t) => {
    const packages = 'nftables containernetworking-plugins';
    await guest.run(
      `DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${packages}`,
    );
    // User-mode Linux 7.2 panics when a process forks that has mapped an io_uring, as Node has.
    await guest.run('sysctl kernel.io_uring_disabled=2');
    await guest.run('mount -t hostfs -o ro none /mnt');
    const { code, stdout, stderr } = await guest.tryRun(`cd /mnt; ./node ${SUITE}`);
    t.comment(stdout);
    t.match(stdout, '# with netem');
    t.equal(code, 0, 'the suite passes', { stderr });
  },
);
