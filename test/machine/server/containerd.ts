/** A server that has never had Docker, and the changes to containerd that `skein doctor` advises. */

import type { V1Node } from '@kubernetes/client-node';
import type { Test } from 'tap';
import { idle } from '../../e2e/support/pods.ts';
import { RUNTIMES } from '../support/runtimes.ts';
import type { Server } from '../support/server.ts';
import { checkAnswers, deploy } from './application.ts';
import { installCrun } from './crun.ts';
import { startPod } from './pods.ts';

const CONFIG = '/etc/containerd/config.toml';

export async function withoutDocker(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  t.notMatch(await guest.run('cat /var/log/dpkg.log'), /docker/, 'dpkg has never seen Docker');
  // The package was installed without what it recommends, since the guest reaches no mirror.
  const recommends = "$(dpkg --status skein | sed -n 's/^Recommends: //p')";
  const recommended = await guest.run(`apt-get --simulate satisfy "${recommends}"`);
  t.match(recommended, /^Inst crun /m, 'the package recommends crun');
  t.notMatch(recommended, /^Inst docker/m, 'nothing that it recommends brings Docker');
  const changed = await guest.run('dpkg --verify containerd; systemd-delta | grep containerd || :');
  t.equal(changed, '', "containerd's configuration and unit are Debian's");
  const { status } = await server.get<V1Node>('node', guest.plan.name);
  t.match(status?.nodeInfo?.containerRuntimeVersion, /^containerd:\/\/1\.7\./);
  t.equal(await guest.run(RUNTIMES.containerd.groupDriver), 'cgroupfs');
  t.match(await guest.run('skein image list --pinned'), 'skein-demo:1', 'the images are loaded');
}

export async function switchToSystemdDriver(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  await addAdvisedSettings(server, 'SystemdCgroup');
  await guest.reboot();
  await server.ready();
  t.equal(await guest.run(RUNTIMES.containerd.groupDriver), 'systemd');
  await checkAnswers(t, server);
  t.match(await guest.run('skein doctor'), /containerd +ok .*cgroup driver systemd/);
}

export async function switchContainerdToCrun(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(t, server);
  await installCrun(t, guest);
  const before = await guest.run(RUNTIMES.containerd.processes);
  await addAdvisedSettings(server, 'BinaryName');
  await guest.run('systemctl restart containerd');
  await server.ready();
  t.equal(await guest.run(RUNTIMES.containerd.processes), before, 'running pods are not disturbed');
  t.match(await guest.run('skein doctor'), /runtime +ok +crun [\d.]+ starts/);
  const { status } = await startPod(t, server, { name: 'on-crun', containers: [idle()] });
  const id = status?.containerStatuses?.[0]?.containerID?.replace('containerd://', '');
  t.match(await guest.run('crun --root /run/containerd/runc/k8s.io list'), `${id} `, 'crun has it');
}

/** Appends the lines of TOML that `skein doctor` prints for the option `name`. */
async function addAdvisedSettings({ guest }: Server, name: string): Promise<void> {
  const { stdout } = await guest.tryRun('skein doctor');
  const lines = new RegExp(`(^ *(\\[plugins.*|\\w+ = .*)\\n)*^ *${name} = .*\\n`, 'm').exec(stdout);
  if (!lines) throw new Error(`skein doctor does not advise ${name}:\n${stdout}`);
  await guest.run(`cat >>${CONFIG}`, lines[0]);
}
