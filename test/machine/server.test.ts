/** The package on a Debian server, from `apt install` to `apt purge`; the kernel is user-mode Linux. */

import t from 'tap';
import { application } from './server/application.ts';
import { limits, oom, privileged, resize, swap } from './server/cgroups.ts';
import { switchToCrun } from './server/crun.ts';
import { missingModule } from './server/modules.ts';
import { chaosOnClock, chaosOnDisk, chaosOnPower, chaosOnServices } from './server/node-chaos.ts';
import { powerCut, powerOff, reboot, rebootPastLogind } from './server/power.ts';
import { purge } from './server/purge.ts';
import { restartDocker, restartSkein } from './server/restarts.ts';
import { system } from './server/system.ts';
import { runOnServer } from './support/server.ts';

const options = { name: 't-server', kernel: 'user-mode-linux' } as const;
await runOnServer(t, options, {
  system,
  application,
  limits,
  oom,
  resize,
  swap,
  privileged,
  'restart-skein': restartSkein,
  'restart-docker': restartDocker,
  'power-off': powerOff,
  reboot,
  'reboot-past-logind': rebootPastLogind,
  'power-cut': powerCut,
  'chaos-services': chaosOnServices,
  'chaos-clock': chaosOnClock,
  'chaos-disk': chaosOnDisk,
  'chaos-power': chaosOnPower,
  'missing-module': missingModule,
  crun: switchToCrun,
  'crun-limits': limits,
  'crun-oom': oom,
  'crun-resize': resize,
  'crun-swap': swap,
  purge,
});
