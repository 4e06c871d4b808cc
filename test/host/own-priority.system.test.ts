import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { getPriority, setPriority } from 'node:os';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { OOM_SCORE_ADJUST, raiseOwnPriority } from '../../src/host/own-priority.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { testdir } from '../support/testdir.ts';

/** Creates /proc and /sys files of a machine; returns a function that reads them. */
async function machine(t: Test, files: Record<string, string>) {
  const root = testdir(t);
  const all = { 'proc/oom_score_adj': '0\n', 'proc/stat': '7 (a b) S 1 7 7 0 -1', ...files };
  for (const [name, text] of Object.entries(all)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), text);
  }
  const places = {
    process: join(root, 'proc'),
    groups: join(root, 'groups'),
    systemd: join(root, 'systemd'),
  };
  const read = (name: string) => readFile(join(root, name), 'utf8');
  return { take: () => raiseOwnPriority(silentLogger, places), read };
}

const pid = String(process.pid);

t.test(
  'own priority: a cgroup of the node alone gets ten times the weight, cgroup v2',
  async (t) => {
    const { take, read } = await machine(t, {
      'proc/cgroup': '0::/openrc.skein\n',
      'groups/openrc.skein/cgroup.procs': pid,
      'groups/openrc.skein/cpu.weight': '100\n',
      'groups/openrc.skein/io.weight': 'default 100\n',
    });
    t.equal(await take(), undefined);
    t.equal(await read('groups/openrc.skein/cpu.weight'), '1000');
    t.equal(await read('groups/openrc.skein/io.weight'), '1000');
    t.equal(Number(await read('proc/oom_score_adj')), OOM_SCORE_ADJUST);
    t.ok(getPriority() < 0, 'its threads come before others');
    setPriority(0);
  },
);

t.test('own priority: cgroup v1 has a tree for each controller', async (t) => {
  const { take, read } = await machine(t, {
    'proc/cgroup': '5:cpu,cpuacct:/skein\n4:blkio:/\n0::/other\n',
    'groups/cpu/skein/cgroup.procs': pid,
    'groups/cpu/skein/cpu.shares': '1024\n',
  });
  t.equal(await take(), undefined);
  t.equal(await read('groups/cpu/skein/cpu.shares'), '10240');
});

t.test('own priority: a cgroup with other processes keeps its weight', async (t) => {
  const { take, read } = await machine(t, {
    'proc/cgroup': '0::/shell\n',
    'groups/shell/cgroup.procs': `1\n${pid}\n`,
    'groups/shell/cpu.weight': '100\n',
  });
  await take();
  t.equal(await read('groups/shell/cpu.weight'), '100\n');
});

t.test('own priority: a cgroup of systemd is not changed, and the remedy is logged', async (t) => {
  const { take, read } = await machine(t, {
    'systemd/here': '',
    'proc/cgroup': '0::/system.slice/skein.service\n',
    'groups/system.slice/skein.service/cgroup.procs': pid,
    'groups/system.slice/skein.service/cpu.weight': '100\n',
  });
  t.match(await take(), /cgroup has no higher CPU weight than any other; .*systemctl cat skein/);
  t.equal(await read('groups/system.slice/skein.service/cpu.weight'), '100\n');
});

t.test(
  'own priority: a node beside systemd is sent to the service, not to write a unit',
  async (t) => {
    const { take } = await machine(t, {
      'systemd/here': '',
      'proc/cgroup': '0::/user.slice/session-1.scope\n',
      'groups/user.slice/session-1.scope/cpu.weight': '100\n',
    });
    t.match(
      await take(),
      /any other; stop this process, and let systemd run the node: skein up --service$/,
    );
  },
);
