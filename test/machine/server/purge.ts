/** `apt purge skein` on a running node. It is the last suite. */

import type { Test } from 'tap';
import { RUNTIMES } from '../support/runtimes.ts';
import type { Server } from '../support/server.ts';
import { deploy } from './application.ts';

/** What a node has on a machine, by kind: commands that print a line for each item. */
const TRACES = {
  // kubectl's own cache has a folder for each API group, so one for skein.io.
  files:
    "find / /run -xdev -iname '*skein*' -prune ! -path /srv/skein.deb ! -path '*/.kube/cache/discovery/*'",
  cgroups: "find /sys/fs/cgroup \\( -name 'kubepods*' -o -name 'skein*' \\) -prune",
  units: "systemctl list-units --all --no-legend 'skein*' 'kubepods*'",
  logs: 'find /var/log/pods /var/log/containers -mindepth 1 2>/dev/null || :',
  processes: 'pidof httpd unbound haproxy containerd-shim-runc-v2 || :',
  rules: 'nft list tables | grep skein || :',
  interfaces: 'ip -oneline link | grep -E "skein|veth" || :',
  mounts: 'grep skein /proc/mounts || :',
  contexts: 'grep -s skein /home/ada/.kube/config || :',
};

export async function purge(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  const { containers, echoWorks } = RUNTIMES[server.runtimeName];
  const traces = Object.entries({ ...TRACES, containers });
  await deploy(t, server);
  for (const [kind, command] of traces) {
    t.not(await guest.run(command), '', `a running node has ${kind}`);
  }
  await guest.run('DEBIAN_FRONTEND=noninteractive apt-get purge -y skein');
  for (const [kind, command] of traces) {
    t.equal(await guest.run(command), '', `no ${kind} are left`);
  }
  t.equal(await guest.run(echoWorks), 'works', 'the runtime stays, with its images');
}
