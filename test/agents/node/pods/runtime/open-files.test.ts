/** The limit of open files, from a directory that looks like /proc. */

import t, { type Test } from 'tap';
import { openFilesLimit } from '../../../../../agents/node/pods/runtime/docker/open-files.ts';
import { testdir } from '../../../../support/testdir.ts';

const MILLION = 1_048_576;
const SANDBOX = { State: { Pid: 20 }, HostConfig: { Ulimits: null } };
const ROOT = { hard: 524_288, caps: '000001ffffffffff', users: 4_294_967_295, kernel: 2 ** 30 };

function proc(t: Test, facts: Partial<typeof ROOT>): string {
  const { hard, caps, users, kernel } = { ...ROOT, ...facts };
  return testdir(t, {
    20: { status: 'Pid:\t20\nPPid:\t10\nCapEff:\t00000000a80425fb\n' },
    10: {
      status: `PPid:\t1\nCapEff:\t${caps}\n`,
      limits: `Max processes  9  9  processes\nMax open files   1024   ${hard}   files\n`,
      uid_map: `         0          0 ${users}\n`,
    },
    sys: { fs: { nr_open: `${kernel}\n` } },
  });
}

for (const [claim, facts, soft, hard] of [
  ['are raised above the limit of Docker 29', {}, MILLION, MILLION],
  ['keep a higher hard limit', { hard: 2 ** 29 }, MILLION, 2 ** 29],
  ['are not raised without CAP_SYS_RESOURCE', { caps: '000001fffeffffff' }, 524_288, 524_288],
  ['are not raised in a user namespace', { users: 65_536, hard: 4096 }, 4096, 4096],
  ["stay within the kernel's maximum", { kernel: 600_000 }, 600_000, 600_000],
] as const) {
  t.test(`open files: ${claim}`, async (t) => {
    const limit = await openFilesLimit(SANDBOX, proc(t, facts));
    t.strictSame(limit, { Name: 'nofile', Soft: soft, Hard: hard });
  });
}

t.test("open files: Docker's default applies if it is set, or the sandbox has ended", async (t) => {
  const path = proc(t, {});
  const HostConfig = { Ulimits: [{ Name: 'nofile', Soft: 100, Hard: 200 }] };
  t.equal(await openFilesLimit({ ...SANDBOX, HostConfig }, path), undefined);
  t.equal(await openFilesLimit({ ...SANDBOX, State: { Pid: 0 } }, path), undefined);
});
