/** The guest is what users have, and the README's steps have made a node of it. */

import type { Test } from 'tap';
import { AS_USER, type Server } from '../support/server.ts';

const DOCKER = "docker info --format '{{.CgroupDriver}} {{.CgroupVersion}} {{.SecurityOptions}}'";

export async function system(t: Test, { guest, runtimeName, welcome }: Server): Promise<void> {
  t.equal(await guest.run('cat /proc/1/comm'), 'systemd', 'systemd is init');
  t.equal(await guest.run('stat --file-system --format=%T /sys/fs/cgroup'), 'cgroup2fs');
  if (runtimeName === 'docker') {
    t.match(await guest.run(DOCKER), /^systemd 2 .*name=apparmor/, 'Docker uses all three');
  }

  t.match(welcome, /node1 is Ready.*skein join \S{20}/s, 'skein up prints the next steps');
  t.equal(
    await guest.run('systemctl is-enabled skein; systemctl is-active skein'),
    'enabled\nactive',
    'the node outlives the terminal',
  );
  t.match(await guest.run(`${AS_USER} kubectl get nodes`), /^node1 +Ready /m, 'without sudo');
  t.equal(await guest.run('systemctl --failed --no-legend'), '', 'it has made no unit fail');

  const doctor = await guest.tryRun('skein doctor');
  t.equal(doctor.code, 0, 'skein doctor finds no error', { output: doctor.stdout });
}
