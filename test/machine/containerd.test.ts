/**
 * The package on a Debian server that has never had Docker, from `apt install` to `apt purge`: first
 * with containerd as Debian ships it, then with the systemd cgroup driver, and then with crun.
 */

import t from 'tap';
import { application } from './server/application.ts';
import { limits, oom, privileged, resize, swap, usage } from './server/cgroups.ts';
import {
  switchContainerdToCrun,
  switchToSystemdDriver,
  withoutDocker,
} from './server/containerd.ts';
import { powerCut, powerOff, reboot, rebootPastLogind } from './server/power.ts';
import { purge } from './server/purge.ts';
import { hangContainerd, restartContainerd, restartSkein } from './server/restarts.ts';
import { system } from './server/system.ts';
import { runOnServer } from './support/server.ts';

const options = { name: 't-nodocker', kernel: 'containerd' } as const;
await runOnServer(t, options, {
  system,
  'without-docker': withoutDocker,
  application,
  limits,
  oom,
  resize,
  usage,
  swap,
  privileged,
  'restart-skein': restartSkein,
  'restart-containerd': restartContainerd,
  'hang-containerd': hangContainerd,
  'power-off': powerOff,
  'power-cut': powerCut,
  systemd: switchToSystemdDriver,
  'systemd-limits': limits,
  'systemd-oom': oom,
  'systemd-resize': resize,
  'systemd-usage': usage,
  'systemd-reboot': reboot,
  'systemd-reboot-past-logind': rebootPastLogind,
  crun: switchContainerdToCrun,
  'crun-limits': limits,
  'crun-oom': oom,
  'crun-resize': resize,
  'crun-usage': usage,
  purge,
});
