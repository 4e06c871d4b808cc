/** The server switches to Debian's crun by the steps that `skein doctor` prints. */

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { idle } from '../../e2e/support/pods.ts';
import { GUEST_DEADLINE_MS, type Guest } from '../support/guest.ts';
import { eventually, type Server } from '../support/server.ts';
import { startPod } from './pods.ts';

const DOWNLOAD = join(import.meta.dirname, '../../../scripts/lib/download-debian.sh');

/** Installs Debian's package, which this machine downloads for the guest. */
export async function installCrun(t: Test, guest: Guest): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'skein-crun-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const download = [folder, 'amd64', 'crun', 'libyajl2'];
  await runCommand(DOWNLOAD, download, { deadlineMs: GUEST_DEADLINE_MS });
  for (const name of await readdir(folder)) {
    await guest.run(
      `mkdir -p /srv/crun; cat >/srv/crun/${name}`,
      await readFile(join(folder, name)),
    );
  }
  await guest.run('dpkg --install /srv/crun/*.deb');
}

export async function switchToCrun(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await installCrun(t, guest);
  const { stdout } = await guest.tryRun('skein doctor');
  const settings = /"default-runtime".*/.exec(stdout)?.[0];
  const command = /then: (systemctl \w+ docker)/.exec(stdout)?.[1];
  if (!settings || !command) throw new Error(`skein doctor does not advise crun:\n${stdout}`);
  await guest.run('cat >/etc/docker/daemon.json', Buffer.from(`{ ${settings} }`));
  await guest.run(command);
  const isDefault = async () => (await guest.run('docker info -f {{.DefaultRuntime}}')) === 'crun';
  await eventually('crun to be the default', isDefault);
  t.match((await guest.tryRun('skein doctor')).stdout, /runtime +ok +crun [\d.]+ starts/);

  await startPod(t, server, { name: 'on-crun', containers: [idle()] });
  const wait = 'until [ $(cat /proc/$$/oom_score_adj) = 1000 ]; do sleep 1; done; echo corrected';
  t.equal(await server.inPod('on-crun', wait), 'corrected', "a command gets the pod's OOM score");
}
