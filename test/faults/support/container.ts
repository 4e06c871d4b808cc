/** A stand-in for a container: a process with a network namespace and cgroups of the test's own. */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { readText } from '../../../src/faults/lease-files.ts';
import { identify, signalProcess } from '../../../src/faults/signals.ts';
import type { LocalTarget } from '../../../src/features/chaos/node/injector.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { until } from '../../support/until.ts';

export type TestContainer = Awaited<ReturnType<typeof testContainer>>;

const ROOT = '/sys/fs/cgroup';
const IS_V2 = existsSync(`${ROOT}/cgroup.controllers`);

/** The cgroup versions that this machine has. Beside v1, v2 can freeze but has no limits. */
export const CGROUP_VERSIONS = IS_V2 ? [2] : existsSync(`${ROOT}/unified`) ? [1, 2] : [1];

/** It serves HTTP on port 80 of its namespace, with a tenth of a CPU and 128 MiB at most. */
export async function testContainer(t: Test, version = CGROUP_VERSIONS[0]) {
  const id = `skein-test-${randomBytes(8).toString('hex')}`;
  const hierarchies = version === 1 ? ['cpu', 'memory', 'freezer'] : [IS_V2 ? '' : 'unified'];
  const groups = hierarchies.map((name) => join(ROOT, name, id));
  const fileOf = (...names: string[]) =>
    groups.flatMap((group) => names.map((name) => join(group, name))).find(existsSync);
  const limits = {
    'cpu.cfs_quota_us': '10000',
    'memory.limit_in_bytes': '128M',
    'cpu.max': '10000',
    'memory.max': '128M',
  };
  for (const group of groups) mkdirSync(group);
  const script = 'ip link set lo up && exec busybox httpd -f -p 80 -h /proc/sys/kernel/random';
  const child = spawn('unshare', ['--net', 'busybox', 'sh', '-c', script]);
  const exited = once(child, 'exit');
  const pid = child.pid ?? 0;
  const pids = () =>
    readText(join(groups[0] ?? '', 'cgroup.procs'))
      .split('\n')
      .filter(Boolean)
      .map(Number);
  const freezer = fileOf('freezer.state', 'cgroup.freeze') ?? '';
  const thaw = () => writeFileSync(freezer, version === 1 ? 'THAWED' : '0');
  t.teardown(async () => {
    thaw();
    // A process may exit, or fork, between the listing and the signal.
    await until(async () => {
      for (const one of pids()) await signalProcess(await identify(one), 'SIGKILL');
      return pids().length === 0;
    });
    await exited;
    for (const group of groups) rmdirSync(group);
  });
  await until(
    () =>
      /:0050 .* 0A /.test(readText(`/proc/${pid}/net/tcp`) + readText(`/proc/${pid}/net/tcp6`)) &&
      readText(`/proc/${pid}/cmdline`).startsWith('busybox\0httpd'),
  );
  for (const group of groups) writeFileSync(join(group, 'cgroup.procs'), String(pid));
  for (const [name, value] of Object.entries(limits)) {
    const file = fileOf(name);
    if (file) writeFileSync(file, value);
  }
  const netnsPath = `/proc/${pid}/ns/net`;
  const inside = (...command: string[]) =>
    runCommand('nsenter', [`--net=${netnsPath}`, ...command]);
  const target: LocalTarget = {
    id: `default/${id}/main`,
    selectorKey: '.',
    container: 'main',
    pod: { namespace: 'default', name: id, uid: id },
    running: {
      sandboxId: `sandbox-${id}`,
      netnsPath,
      ips: [],
      link: undefined,
      hostNetwork: false,
      containers: [{ name: 'main', id, pid }],
    },
  };
  const isFrozen = () => !['THAWED', '0'].includes(readFileSync(freezer, 'utf8').trim());
  return {
    id,
    pid,
    target,
    exited,
    pids,
    thaw,
    isFrozen,
    inside,
    /** All that a fault may change. */
    state: async () => ({
      isFrozen: isFrozen(),
      pids: pids(),
      rules: await inside('nft', 'list', 'ruleset'),
    }),
  };
}
