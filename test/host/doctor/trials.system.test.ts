/** `skein doctor` runs what it has found: on this machine, and with one program broken at a time. */

import { chmodSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { checkCgroups } from '../../../src/host/doctor/machine-checks.ts';
import { checkPrograms } from '../../../src/host/doctor/program-checks.ts';
import { checkVolumes } from '../../../src/host/doctor/volume-checks.ts';
import { checkWireguard } from '../../../src/host/doctor/wireguard-checks.ts';
import { isStatic, sandboxBusybox } from '../../../src/lib/linux/busybox.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { testdir } from '../../support/testdir.ts';

/** Any existing file stands for Docker's socket. */
const CONFIG = {
  ...resolveConfig({ flags: { nodeName: 'node1' }, environment: {} }).config,
  containerRuntimeEndpoint: 'docker',
  dockerSocket: '/dev/null',
};

/** Puts shell scripts in front of the PATH, and returns their directory. */
function withPrograms(t: Test, scripts: Readonly<Record<string, string>>): string {
  const files = Object.entries(scripts).map(([name, text]) => [name, `#!/bin/sh\n${text}\n`]);
  const directory = testdir(t, Object.fromEntries(files));
  for (const name of Object.keys(scripts)) chmodSync(`${directory}/${name}`, 0o755);
  const path = process.env['PATH'];
  process.env['PATH'] = `${directory}:${path}`;
  t.teardown(() => void Object.assign(process.env, { PATH: path }));
  return directory;
}

t.test('doctor: this machine passes the trials, which leave nothing behind', async (t) => {
  for (const check of [() => checkPrograms(CONFIG), checkVolumes, checkCgroups])
    t.match(await check(), { length: 1, 0: { level: 'ok' } });
  t.notOk(existsSync('/sys/class/net/probe') || existsSync('/run/wireguard/probe.sock'));
  const hierarchy = existsSync('/sys/fs/cgroup/pids') ? '/sys/fs/cgroup/pids' : '/sys/fs/cgroup';
  t.notMatch(readdirSync(hierarchy).join(), 'skein-doctor');
});

t.test('doctor: a program or plugin that is there but does not work is named', async (t) => {
  const broken = 'echo "libx.so.1: cannot open" >&2; exit 127';
  const directory = withPrograms(t, {
    bridge: broken,
    busybox: 'printf "sh\\nsleep\\n"',
    keepalived: broken,
    ptp: `echo '{"supportedVersions":["0.3.1"]}'`,
    'host-local': broken,
  });
  t.match(await checkPrograms({ ...CONFIG, cniBinDirs: [directory] }), [
    { level: 'error', detail: 'bridge does not run: libx.so.1: cannot open' },
    { level: 'error', detail: 'busybox is built without mkfifo' },
    { level: 'error', detail: /ptp does not support version 1.0.0/ },
    { level: 'error', detail: /host-local does not run: libx/ },
    { level: 'warning', detail: /^keepalived does not run/ },
  ]);
  t.ok(isStatic(readFileSync(sandboxBusybox())));
  t.notOk(isStatic(readFileSync('/bin/sh')));
});

t.test('doctor: a wg that may not read the key is found', async (t) => {
  withPrograms(t, { wg: 'echo "fopen: Permission denied" >&2; exit 1' });
  t.match(await checkWireguard(), [{ detail: /fails: fopen: Permission denied$/ }]);
});

t.test('doctor: a QEMU without FUSE holds no volumes', async (t) => {
  withPrograms(t, { 'qemu-storage-daemon': 'echo "--export [type=]nbd,id=<id>"' });
  t.match(await checkVolumes(), [{ level: 'warning', detail: 'built without FUSE' }]);
});

t.test('doctor: without root it says what it has not tried', async (t) => {
  process.seteuid?.(65_534);
  t.teardown(() => process.seteuid?.(0));
  for (const check of [checkWireguard, checkVolumes, checkCgroups])
    t.match((await check()).at(-1), { level: 'warning', detail: /^not tried without root: / });
});
